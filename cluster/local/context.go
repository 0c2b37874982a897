package local

import (
	"context"
	"fmt"
	"os"

	"github.com/keysteward/keysteward/client/contexts"
)

// savedContext tells the startup summary whether the CLI context that --context names was saved.
type savedContext struct {
	// name is empty if no context was saved.
	name string
	note string
}

// noteLineBreak continues a note on the next line of the summary's table.
const noteLineBreak = "\n               "

// checkContextName refuses the name of a real cluster's context, because the commands that were
// meant for the local cluster would go there. An unreadable file sends no command anywhere.
func checkContextName(path, name string) error {
	if f, err := contexts.Read(path); err == nil && name != "" {
		return refuseRealContext(f, name)
	}
	return nil
}

func refuseRealContext(f *contexts.File, name string) error {
	if c, exists := f.Get(name); exists && c.LocalDir == "" {
		return fmt.Errorf("%w: the context %s belongs to a real cluster, which would get all commands with "+
			"--context %[2]s: start with --quickstart --context NAME, and use that name instead", ErrUsage, name)
	}
	return nil
}

// saveContext saves the cluster's addresses and token file as the CLI context that --context names.
// A failure is only noted in the summary, because the cluster works without a context.
func (l *launcher) saveContext(ctx context.Context) savedContext {
	if l.options.Context == "" {
		return savedContext{}
	}
	return saveContext(ctx, contexts.Path(os.LookupEnv), contexts.Context{
		Name:      l.options.Context,
		Servers:   l.config.apiURLs(),
		CAFile:    l.config.tls.ca(),
		TokenFile: l.config.tokens.Admin,
		LocalDir:  l.folder.path,
	})
}

// saveContext stores the CLI context c in the file at path, and makes it the current context.
// Contexts of real (not local) clusters are protected: such a context is never overwritten, and if
// it is the current one, it stays current.
func saveContext(ctx context.Context, path string, c contexts.Context) savedContext {
	var note string
	err := contexts.Update(ctx, path, func(f *contexts.File) error {
		if err := refuseRealContext(f, c.Name); err != nil {
			return err
		}
		old, replaces := f.Get(c.Name)
		f.Set(c)
		if current, found := f.Get(f.Current); found && current.LocalDir == "" {
			note = fmt.Sprintf(
				"%s. WARNING: commands without --context %[1]s still go to %s.%s"+
					"To switch: keysteward context use %[1]s",
				c.Name, f.Current, noteLineBreak)
		} else {
			note = c.Name + ", now the current one in " + path
			if found && current.Name != c.Name {
				note += noteLineBreak + "To switch back: keysteward context use " + current.Name
			}
			f.Current = c.Name
		}
		if replaces && old.LocalDir != c.LocalDir {
			note += noteLineBreak + "The context no longer points to the development cluster in " + old.LocalDir + "."
		}
		return nil
	})
	if err != nil {
		return savedContext{note: fmt.Sprintf("%s was not saved: %v", c.Name, err)}
	}
	return savedContext{c.Name, note}
}
