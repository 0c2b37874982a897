package brokenbuild

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
)

// Variable is the environment variable that names the build to run. With any other value, the
// program runs without edits.
const Variable = "BROKEN_BUILD"

// selector is added to each edited package.
const selector = `package %s

import "os"

var brokenBuild = os.Getenv(%q)

func brokenValue[T any](build string, broken, intact T) T {
	if brokenBuild == build {
		return broken
	}
	return intact
}
`

// Set has the edits of each broken build, by its name.
type Set map[string][]Edit

// Check returns an error if an edit no longer fits its file. It checks syntax, but not types.
func (set Set) Check() error {
	_, err := set.files()
	return err
}

// WriteOverlay writes the edited files into a folder, and returns the value for the go command's
// -overlay.
func (set Set) WriteOverlay(dir string) (string, error) {
	files, err := set.files()
	if err != nil {
		return "", err
	}
	replaced := map[string]string{}
	for path, text := range files {
		written := filepath.Join(dir, fmt.Sprint(len(replaced), "-", filepath.Base(path)))
		replaced[path] = written
		if err := os.WriteFile(written, []byte(text), 0o600); err != nil {
			return "", err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replaced})
	if err != nil {
		return "", err
	}
	path := filepath.Join(dir, "overlay.json")
	return path, os.WriteFile(path, overlay, 0o600)
}

// files returns the overlay's texts by their paths.
func (set Set) files() (map[string]string, error) {
	byFile := map[string]Set{}
	for build, edits := range set {
		for _, e := range edits {
			if byFile[e.file] == nil {
				byFile[e.file] = Set{}
			}
			byFile[e.file][build] = append(byFile[e.file][build], e)
		}
	}
	files := map[string]string{}
	for path, builds := range byFile {
		s, err := builds.applyTo(path)
		if err != nil {
			return nil, fmt.Errorf("edit %s: %w", path, err)
		}
		files[path] = s.String()
		files[filepath.Join(filepath.Dir(path), "brokenbuild.go")] = fmt.Sprintf(selector, s.syntax.Name.Name, Variable)
	}
	return files, nil
}

func (set Set) applyTo(path string) (*source, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	s, err := parse(string(text))
	if err != nil {
		return nil, err
	}
	// With a fixed order, the next run finds the result in the build cache.
	for _, build := range slices.Sorted(maps.Keys(set)) {
		if err := s.add(build, set[build]); err != nil {
			return nil, fmt.Errorf("broken build %q: %w: adapt its edit to the code", build, err)
		}
	}
	return s, nil
}
