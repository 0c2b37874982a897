package beaconapi

// Izar is the name of that fork in a [Schedule]. It ends BLS validators, and is not among the
// [KnownForks].
const Izar = "IZAR"
