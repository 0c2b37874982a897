package clouds

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/keysteward/keysteward/api/wire"
	"github.com/keysteward/keysteward/client"
	"github.com/keysteward/keysteward/client/cli/internal/kit"
	"github.com/keysteward/keysteward/client/internal/document"
)

// objectKind describes one kind of object in the /v2 API. The commands for that kind are built from
// it.
type objectKind[T any] struct {
	// singular is the singular name of the kind, such as "logical cloud".
	singular string
	// parents names the kinds that contain the object, outermost first.
	parents []string
	// verb is the command that creates an object: "create" or "add".
	verb string
	// createdText is the text that reports a successful creation, such as "added".
	createdText string
	columns     []column[T]
	examples    string
	// changeExample is the example of the command that changes an object, after "keysteward
	// clouds".
	changeExample string
	metadata      func(*T) *wire.ObjectMetadata
	objects       func(c *client.Client, parents []string) objectClient[T]
	// planned is true if changes to such objects reach the Kubernetes clusters only after "clouds
	// update" is run.
	planned bool
	// filter adds flags to the list command, and returns the function that applies them. It may be
	// nil.
	filter func(l *kit.Listing, cmd *cobra.Command) (hides func(T) bool)
	// createdNote returns what the creator of an object should know, or "". It may be nil.
	createdNote func(T) string
	// document returns what --output yaml prints instead of the object. It may be nil.
	document func(ctx context.Context, c *client.Client, parents []string, object T) (any, error)
}

// objectClient is the part of the API client that handles one kind of object. Some implementations
// also implement creator or updater.
type objectClient[T any] interface {
	List(ctx context.Context) ([]T, error)
	Get(ctx context.Context, name string) (T, error)
	Delete(ctx context.Context, name string) error
}

type creator[T any] interface {
	Create(ctx context.Context, object T) (T, error)
}

type updater[T any] interface {
	Put(ctx context.Context, object T) (T, error)
}

// column is one field of an object. It is a column in a list, and a row when a single object is
// shown.
type column[T any] struct {
	title string
	value func(T) any
}

// objectFlags are the flags for creating and changing an object.
type objectFlags[T any] interface {
	addTo(cmd *cobra.Command)
	// apply copies the values of the given flags into object. A new object starts out empty.
	apply(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string, object *T) error
}

// flagChecker is implemented by the objectFlags types that can validate their flags before any
// request is sent.
type flagChecker interface {
	check(cmd *cobra.Command, isNew bool) error
}

// commands returns the commands to list, show, create, change and delete objects. newFlags must
// return a new value on each call, because commands cannot share flags.
func (k objectKind[T]) commands(a *kit.App, newFlags func() objectFlags[T]) []*cobra.Command {
	return []*cobra.Command{
		k.listCommand(a), k.getCommand(a), k.createCommand(a, newFlags()),
		k.updateCommand(a, "update", newFlags()), k.deleteCommand(a),
	}
}

// arguments returns a function that expects the names of an object's parents, and then its own.
func (k objectKind[T]) arguments() cobra.PositionalArgs {
	return namedArguments(append(slices.Clone(k.parents), k.singular)...)
}

func (k objectKind[T]) use(verb string) string {
	words := []string{verb}
	for _, parent := range k.parents {
		words = append(words, placeholder(parent))
	}
	words = append(words, "NAME")
	return strings.Join(words, " ")
}

func placeholder(what string) string {
	words := strings.Fields(what)
	return strings.ToUpper(words[len(words)-1])
}

func pluralOf(what string) string {
	if strings.HasSuffix(what, "s") {
		return what
	}
	return what + "s"
}

func withArticle(what string) string {
	if strings.HasSuffix(what, "s") {
		return what
	}
	return "a " + what
}

func capitalized(word string) string { return strings.ToUpper(word[:1]) + word[1:] }

func (k objectKind[T]) getCommand(a *kit.App) *cobra.Command {
	l := &kit.Listing{}
	return l.Command(a, k.use("get"), "Show "+withArticle(k.singular), k.arguments(),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			parents, name := k.splitArguments(args)
			object, err := k.objects(c, parents).Get(ctx, name)
			if err != nil {
				return err
			}
			shown, err := k.outputValue(ctx, c, l, parents, object)
			if err != nil {
				return err
			}
			return l.Print(cmd.OutOrStdout(), shown, func(g *kit.Grid) { k.rows(g, object) })
		})
}

func (k objectKind[T]) outputValue(
	ctx context.Context, c *client.Client, l *kit.Listing, parents []string, object T,
) (any, error) {
	if k.document == nil || l.Form != kit.OutputYAML {
		return object, nil
	}
	return k.document(ctx, c, parents, object)
}

func (k objectKind[T]) rows(g *kit.Grid, object T) {
	for _, c := range k.columns {
		g.Row(strings.ToLower(c.title), c.value(object))
	}
}

func (k objectKind[T]) splitArguments(args []string) (parents []string, name string) {
	return args[:len(k.parents)], args[len(k.parents)]
}

func (k objectKind[T]) createCommand(a *kit.App, flags objectFlags[T]) *cobra.Command {
	l := &kit.Listing{}
	description := &metadataFlags{}
	change := &cloudChange{}
	cmd := l.Command(a, k.use(k.verb), capitalized(k.verb)+" "+withArticle(k.singular), k.arguments(),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			var object T
			parents, name := k.splitArguments(args)
			k.metadata(&object).Name = name
			description.apply(cmd, k.metadata(&object))
			if err := flags.apply(ctx, cmd, c, args, &object); err != nil {
				return err
			}
			created, past, err := k.create(ctx, k.objects(c, parents), object)
			if err != nil {
				return err
			}
			message := fmt.Sprintf("%s %s %s", k.singular, strings.Join(args, "/"), past)
			if k.createdNote != nil && k.createdNote(created) != "" {
				message += "; " + k.createdNote(created)
			}
			if err := l.PrintResult(cmd.OutOrStdout(), created, message); err != nil {
				return err
			}
			return change.finish(ctx, cmd, a, c, args, l.Quiet)
		})
	cmd.PreRunE = checkFlagsFunc(flags, true)
	cmd.Example = k.examples
	change.addTo(cmd, k.plannedPart())
	description.addTo(cmd)
	flags.addTo(cmd)
	return cmd
}

// plannedPart reports whether the user must run "clouds update" after creating or deleting an
// object of this kind. That is true for parts of a logical cloud, such as quotas. It is false for
// the cloud itself: a cloud that was just created or deleted is not deployed anywhere, so there is
// nothing to update.
func (k objectKind[T]) plannedPart() bool { return k.planned && len(k.parents) == len(cloudParents) }

// create creates the object. It also succeeds if the object already exists with the same content.
func (k objectKind[T]) create(ctx context.Context, in objectClient[T], object T) (stored T, past string, err error) {
	stored, refusal := in.(creator[T]).Create(ctx, object)
	if !client.IsType(refusal, client.TypeExists) {
		return stored, k.createdText, refusal
	}
	stored, err = in.Get(ctx, k.metadata(&object).Name)
	if err != nil {
		return stored, "", refusal
	}
	if lines := document.Differences(stored, object); len(lines) > 0 {
		return stored, "", fmt.Errorf(
			"%w, with different values (%s): change the existing object, or choose another name",
			refusal,
			strings.Join(lines, ", "),
		)
	}
	return stored, "already exists, unchanged", nil
}

func (k objectKind[T]) updateCommand(a *kit.App, verb string, flags objectFlags[T]) *cobra.Command {
	l := &kit.Listing{}
	description := &metadataFlags{}
	change := &cloudChange{}
	cmd := l.Command(a, k.use(verb), "Change the given fields of "+withArticle(k.singular), k.arguments(),
		func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			parents, name := k.splitArguments(args)
			object, err := k.objects(c, parents).Get(ctx, name)
			if err != nil {
				return err
			}
			description.apply(cmd, k.metadata(&object))
			if err := flags.apply(ctx, cmd, c, args, &object); err != nil {
				return err
			}
			changed, err := k.objects(c, parents).(updater[T]).Put(ctx, object)
			if err != nil {
				return err
			}
			message := fmt.Sprintf("%s %s changed", k.singular, strings.Join(args, "/"))
			if err := l.PrintResult(cmd.OutOrStdout(), changed, message); err != nil {
				return err
			}
			return change.finish(ctx, cmd, a, c, args, l.Quiet)
		})
	cmd.PreRunE = checkFlagsFunc(flags, false)
	cmd.Example = "  keysteward clouds " + k.changeExample
	description.addTo(cmd)
	flags.addTo(cmd)
	change.addTo(cmd, k.planned)
	return cmd
}

func checkFlagsFunc[T any](flags objectFlags[T], isNew bool) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, _ []string) error {
		if c, ok := flags.(flagChecker); ok {
			return c.check(cmd, isNew)
		}
		return nil
	}
}

func (k objectKind[T]) deleteCommand(a *kit.App) *cobra.Command {
	f := &kit.Connection{}
	change := &cloudChange{}
	cmd := &cobra.Command{
		Use: k.use("delete"), Short: "Delete " + withArticle(k.singular), Args: k.arguments(),
		RunE: f.With(a, func(ctx context.Context, cmd *cobra.Command, c *client.Client, args []string) error {
			parents, name := k.splitArguments(args)
			if err := k.objects(c, parents).Delete(ctx, name); err != nil {
				return err
			}
			path := strings.Join(args, "/")
			f.Done(cmd, kit.Fields{"deleted": path}, "%s %s deleted", k.singular, path)
			return change.finish(ctx, cmd, a, c, args, f.Quiet)
		}),
	}
	f.AddTo(cmd, kit.DefaultTimeout)
	change.addTo(cmd, k.plannedPart())
	return cmd
}

type metadataFlags struct{ description, userData1, userData2 string }

func (d *metadataFlags) addTo(cmd *cobra.Command) {
	cmd.Flags().StringVar(&d.description, "description", "", "description, at most 1024 characters")
	cmd.Flags().StringVar(&d.userData1, "user-data-1", "", "free text, at most 512 characters")
	cmd.Flags().StringVar(&d.userData2, "user-data-2", "", "free text, at most 512 characters")
}

func (d *metadataFlags) apply(cmd *cobra.Command, to *wire.ObjectMetadata) {
	for flag, set := range map[string]func(){
		"description": func() { to.Description = d.description },
		"user-data-1": func() { to.UserData1 = d.userData1 },
		"user-data-2": func() { to.UserData2 = d.userData2 },
	} {
		if cmd.Flags().Changed(flag) {
			set()
		}
	}
}

// noFields implements objectFlags for objects that have only metadata.
type noFields[T any] struct{}

func (noFields[T]) addTo(*cobra.Command) {}

func (noFields[T]) apply(context.Context, *cobra.Command, *client.Client, []string, *T) error {
	return nil
}

func namedArguments(names ...string) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		if len(args) == len(names) {
			return nil
		}
		return kit.Usagef("%s needs %s, got %s", kit.CommandPath(cmd),
			cmp.Or(enumerationText(names), "no arguments"), cmp.Or(quotedArguments(args), "none"))
	}
}

func quotedArguments(args []string) string {
	if len(args) == 0 {
		return ""
	}
	return kit.Quoted(args)
}

// enumerationText returns a text such as "a project, a logical cloud and a cluster reference".
func enumerationText(names []string) string {
	for i, name := range names {
		if i == 0 {
			names = slices.Clone(names)
		}
		names[i] = "a " + name
	}
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	last := len(names) - 1
	return strings.Join(names[:last], ", ") + " and " + names[last]
}
