package clouds

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
)

// objectWithParents is an object with the names of its parents, outermost first.
type objectWithParents[T any] struct {
	parents []string
	object  T
}

// optionalArguments accepts names for any prefix of these nested kinds, such as nothing, a project,
// or a project and a cloud.
func optionalArguments(kinds ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(kinds) == 0 {
			return kit.NoArguments(cmd, args)
		}
		if len(args) > len(kinds) {
			return kit.Usagef("%s takes at most %s, got %s",
				kit.CommandPath(cmd), enumerationText(kinds), kit.Quoted(args))
		}
		return nil
	}
}

func (k objectKind[T]) listCommand(a *kit.App) *cobra.Command {
	l := &kit.Listing{}
	hides := func(T) bool { return false }
	use := strings.TrimSpace("list " + kit.OptionalWords(kit.Each(k.parents, placeholder)))
	cmd := l.List(a, use, "List "+pluralOf(k.singular), optionalArguments(k.parents...),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			list, err := k.allBelow(ctx, c, args)
			if err != nil {
				return err
			}
			list = slices.DeleteFunc(list, func(p objectWithParents[T]) bool { return hides(p.object) })
			withParents := len(args) < len(k.parents)
			shown := make([]any, len(list))
			for i, p := range list {
				shown[i], err = k.listEntry(ctx, c, l, p, withParents)
				if err != nil {
					return err
				}
			}
			return l.Print(cmd.OutOrStdout(), shown, func(g *kit.Grid) { k.table(g, list, withParents) })
		})
	if k.filter != nil {
		hides = k.filter(l, cmd)
	}
	return cmd
}

func (k objectKind[T]) table(g *kit.Grid, list []objectWithParents[T], withParents bool) {
	g.Header(kit.Each(k.columns, func(c column[T]) any { return c.title })...)
	for _, p := range list {
		cells := kit.Each(k.columns, func(c column[T]) any { return c.value(p.object) })
		if withParents {
			cells[0] = strings.Join(k.pathOf(p), "/")
		}
		g.Row(cells...)
	}
}

// listEntry returns the value that represents an object in a JSON or YAML list. The API's objects
// do not name their parents, so listEntry adds those names if withParents is set.
func (k objectKind[T]) listEntry(
	ctx context.Context, c *client.Client, l *kit.Listing, p objectWithParents[T], withParents bool,
) (any, error) {
	isDocument := k.document != nil && l.Form == kit.OutputYAML
	if isDocument || !withParents {
		return k.outputValue(ctx, c, l, p.parents, p.object)
	}
	text, err := json.Marshal(p.object)
	if err != nil {
		return nil, err
	}
	var own map[string]json.RawMessage
	if err := json.Unmarshal(text, &own); err != nil {
		return nil, err
	}
	all := kit.Fields{}
	for name, value := range own {
		all[name] = value
	}
	for i, parent := range k.parents {
		all[strings.ToLower(placeholder(parent))] = p.parents[i]
	}
	return all, nil
}

func (k objectKind[T]) pathOf(p objectWithParents[T]) []string {
	return append(slices.Clone(p.parents), k.metadata(&p.object).Name)
}

// allBelow returns the objects whose outermost parents have the given names.
func (k objectKind[T]) allBelow(
	ctx context.Context, c *client.Client, given []string,
) (all []objectWithParents[T], err error) {
	paths := [][]string{given}
	searches := len(given) < len(k.parents)
	if searches {
		paths, err = parentPaths(ctx, c, k.parents[len(k.parents)-1], given)
		if err != nil {
			return nil, err
		}
	}
	for _, parents := range paths {
		list, err := k.objects(c, parents).List(ctx)
		deletedMeanwhile := searches && client.IsType(err, client.TypeNotFound)
		if err != nil && !deletedMeanwhile {
			return nil, err
		}
		for _, object := range list {
			all = append(all, objectWithParents[T]{parents, object})
		}
	}
	return all, nil
}

func parentPaths(ctx context.Context, c *client.Client, parentKind string, given []string) ([][]string, error) {
	switch parentKind {
	case ProjectKind().singular:
		return ProjectKind().pathsBelow(ctx, c, given)
	case ProviderKind().singular:
		return ProviderKind().pathsBelow(ctx, c, given)
	}
	return CloudKind().pathsBelow(ctx, c, given)
}

func (k objectKind[T]) pathsBelow(ctx context.Context, c *client.Client, given []string) ([][]string, error) {
	all, err := k.allBelow(ctx, c, given)
	return kit.Each(all, k.pathOf), err
}

func ObjectCandidates[T any](newKind func() objectKind[T]) kit.Completer {
	return func(ctx context.Context, c *client.Client, l kit.CommandLine) (kit.Candidates, error) {
		k := newKind()
		list, err := k.objects(c, kit.Each(k.parents, func(parent string) string {
			return l.Names[placeholder(parent)]
		})).List(ctx)
		return kit.CandidatesOf(list, func(object T) (string, string) {
			return k.metadata(&object).Name, k.metadata(&object).Description
		}), err
	}
}
