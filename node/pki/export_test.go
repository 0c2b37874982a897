package pki

import "time"

// AwaitChecks makes Current wait for each check of the files, however busy the machine is.
func (s *Source) AwaitChecks() { s.checker.Wait = time.Hour }
