package logqueue

import (
	"log/slog"
	"slices"
)

// fieldNames are the names that a line already has. A reader of JSON keeps only one of two fields
// with the same name, so a second "level" or "time" would replace the line's own. Libraries choose
// their names, and Raft does log a "time".
type fieldNames []string

var builtInFields = fieldNames{slog.TimeKey, slog.LevelKey, slog.MessageKey}

// add appends "_2" to the name of each attribute while that name is taken. It changes neither its
// receiver nor its argument.
func (taken fieldNames) add(attrs []slog.Attr) (fieldNames, []slog.Attr) {
	taken = slices.Grow(slices.Clip(taken), len(attrs))
	attrs = slices.Clone(attrs)
	for i := range attrs {
		for attrs[i].Key != "" && slices.Contains(taken, attrs[i].Key) {
			attrs[i].Key += "_2"
		}
		taken = append(taken, attrs[i].Key)
	}
	return taken, attrs
}

// withUniqueNames returns a copy of the record in which no name is repeated.
func (taken fieldNames) withUniqueNames(r slog.Record) slog.Record {
	_, attrs := taken.add(slices.Collect(r.Attrs))
	unique := slog.NewRecord(r.Time, r.Level, r.Message, r.PC)
	unique.AddAttrs(attrs...)
	return unique
}
