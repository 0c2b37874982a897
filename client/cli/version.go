package cli

import "runtime/debug"

// revisionDigits is the length of an abbreviated commit hash, as in Go's pseudo-versions.
const revisionDigits = 12

// ProgramVersion returns the program's version. It prefers stamped, the version set by the linker (-ldflags "-X
// main.version=…"). If stamped is empty, it uses Go's build information.
func ProgramVersion(stamped string) string {
	if stamped != "" {
		return stamped
	}
	info, _ := debug.ReadBuildInfo()
	return recordedVersion(info)
}

// recordedVersion returns the main module's version, which `go install PACKAGE@VERSION` records. Without one it returns
// the commit, with "-dirty" if files had changed. Without a commit it returns "dev".
func recordedVersion(info *debug.BuildInfo) string {
	if info == nil {
		return "dev"
	}
	if v := info.Main.Version; v != "" && v != "(devel)" {
		return v
	}
	recorded := make(map[string]string, len(info.Settings))
	for _, setting := range info.Settings {
		recorded[setting.Key] = setting.Value
	}
	revision := recorded["vcs.revision"]
	if revision == "" {
		return "dev"
	}
	revision = revision[:min(len(revision), revisionDigits)]
	if recorded["vcs.modified"] == "true" {
		revision += "-dirty"
	}
	return revision
}
