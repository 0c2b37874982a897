package timerslack

/*
#include <sys/prctl.h>

// Only a constructor runs before the runtime starts its monitor thread. Threads inherit the value,
// and changing that of another thread needs a capability. A value that the operator has set stays.
__attribute__((constructor)) static void relax_timers(void) {
	const int usual_ns = 50 * 1000;
	if (prctl(PR_GET_TIMERSLACK, 0, 0, 0, 0) == usual_ns) {
		prctl(PR_SET_TIMERSLACK, 1000 * 1000UL, 0, 0, 0);
	}
}
*/
import "C"
