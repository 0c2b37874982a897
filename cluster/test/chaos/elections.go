package main

import (
	"fmt"
	"os"
	"regexp"
	"strconv"
	"time"

	"github.com/keysteward/keysteward/cluster/test/chaos/faults"
)

var earlyElection = regexp.MustCompile(
	`time=(\S+) .*"leader refuses connections: starting an election".* leader=n(\d+)-`)

// refusalAge is how long before an election the leader may have refused the connections that
// triggered it. It is long because a process can be paused in between.
const refusalAge = 7 * time.Second

// earlyElections counts the elections that began without a timeout, because the leader refused
// connections. Such an election is needless unless the test's links saw the leader refuse a
// majority of the members.
func (s *testCluster) earlyElections() (count int, needless []string) {
	for i := range s.count {
		log, err := os.ReadFile(s.Nodes.LogFile(i))
		if err != nil {
			return count, append(needless, err.Error())
		}
		for _, m := range earlyElection.FindAllStringSubmatch(string(log), -1) {
			count++
			at, _ := time.Parse(time.RFC3339, m[1])
			leader, _ := strconv.Atoi(m[2])
			if refused := s.Links.RefusedBy(leader-1, at.Add(-refusalAge), at.Add(time.Second)); refused <= s.count/2 {
				needless = append(needless,
					fmt.Sprintf("needless election by %s at %s: n%d had refused only %d of %d members",
						faults.NodeName(i), m[1], leader, refused, s.count))
			}
		}
	}
	return count, limitViolations(needless)
}
