package kubefile

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/keysteward/keysteward/node/kubernetes/kubeconfig"
)

// ErrTaken is wrapped if a name is already used by a kubeconfig entry with a different [Origin], or
// with none.
var ErrTaken = errors.New("the name is taken")

// Options configure [Merge].
type Options struct {
	// Origin identifies the logical cloud that the new kubeconfig belongs to.
	Origin Origin
	// Context renames the context, if there is exactly one.
	Context string
	// SetCurrent makes the new kubeconfig's current context the one that kubectl uses.
	SetCurrent bool
	// SetCurrentIfNone does the same only if kubectl has no current context.
	SetCurrentIfNone bool
	// Force replaces existing entries of the same name, even if they have a different [Origin].
	Force bool
	// FullNames adds each context under the name USER@REFERENCE/PROJECT/CLOUD, and also under its
	// short name, USER@REFERENCE, if that name is free. It is ignored if Context is set.
	FullNames bool
	// NoNewShortNames makes FullNames update only the short names that an earlier merge has given
	// to this cloud. Otherwise a free short name would go to whichever cloud is merged first, and
	// the same name could mean different clouds on different computers.
	NoNewShortNames bool
}

// Merged is the result of [Merge].
type Merged struct {
	// Contexts are the names of the merged contexts, the kubeconfig's current one first.
	Contexts []string
	// Files are the changed files.
	Files []string
	// Taken lists the short context names that were not added, because unrelated entries already
	// use them. The affected contexts appear in the Contexts field under their full names.
	Taken []string
	// OtherNamespaces maps each merged context that kept a different namespace to the cloud's
	// namespace.
	OtherNamespaces map[string]string
	// Current is the context that kubectl now uses. It can be empty.
	Current string
}

// Paths returns the files that kubectl reads: those in the variable KUBECONFIG, or
// ~/.kube/config if it is empty.
func Paths(variable string) []string {
	var paths []string
	for _, path := range filepath.SplitList(variable) {
		if path != "" && !slices.Contains(paths, path) {
			paths = append(paths, path)
		}
	}
	if len(paths) == 0 {
		return []string{clientcmd.RecommendedHomeFile}
	}
	return paths
}

// Merge adds the contexts of a kubeconfig to the files that kubectl reads. Each context shares its
// name with its cluster and its user. All three entries are marked with their [Origin], so that a
// later Merge can update them, and keep manual additions. If unrelated entries already use
// these names, nothing changes and the error wraps [ErrTaken].
//
// As with kubectl, new entries go to the first existing file, or to the last path if no file
// exists. Existing entries stay in their file. Symbolic links are followed. Changed files get
// mode 0600.
func Merge(ctx context.Context, paths []string, text []byte, o Options) (Merged, error) {
	fresh, err := entries(text, o)
	if err != nil {
		return Merged{}, err
	}
	unlock, err := lock(ctx, paths)
	if err != nil {
		return Merged{}, err
	}
	defer unlock()
	files, err := openAll(paths)
	if err != nil {
		return Merged{}, err
	}
	var taken []string
	merged := Merged{}
	for _, e := range fresh {
		full := e.withFullName()
		switch {
		case !o.FullNames || o.Context != "":
			taken = append(taken, files.put(e, o.Force)...)
		case o.NoNewShortNames:
			taken = append(taken, files.put(full, o.Force)...)
			if files.hasContext(e.name) {
				_ = files.put(e, false)
			}
			e = full
		default:
			taken = append(taken, files.put(full, o.Force)...)
			if len(files.put(e, o.Force)) > 0 {
				merged.Taken = append(merged.Taken, e.name)
				e = full
			}
		}
		merged.Contexts = append(merged.Contexts, e.name)
		if files.namespaceOf(e.name) != e.context.Namespace && e.context.Namespace != "" {
			merged.noteOtherNamespace(e)
		}
	}
	if len(taken) > 0 {
		return Merged{}, fmt.Errorf("%w: %s, which is not for logical cloud %s/%s",
			ErrTaken, strings.Join(taken, ", "), o.Origin.Project, o.Origin.Cloud)
	}
	fillsEmptyCurrent := o.SetCurrentIfNone && files.current() == ""
	if o.SetCurrent || fillsEmptyCurrent {
		files.setCurrent(merged.Contexts[0])
	}
	merged.Current = files.current()
	merged.Files, err = files.save()
	return merged, err
}

func (m *Merged) noteOtherNamespace(e entry) {
	if m.OtherNamespaces == nil {
		m.OtherNamespaces = map[string]string{}
	}
	m.OtherNamespaces[e.name] = e.context.Namespace
}

// entry is a kubeconfig context together with its cluster and its user. All three have the same
// name.
type entry struct {
	name    string
	origin  Origin
	context *clientcmdapi.Context
	cluster *clientcmdapi.Cluster
	user    *clientcmdapi.AuthInfo
}

// entries returns the contexts of a kubeconfig, the current one first.
func entries(text []byte, o Options) ([]entry, error) {
	config, err := kubeconfig.Load(text)
	if err == nil {
		err = clientcmd.Validate(*config)
	}
	if err != nil {
		return nil, fmt.Errorf("received kubeconfig: %w", err)
	}
	if o.Context != "" && len(config.Contexts) != 1 {
		return nil, fmt.Errorf("cannot give one name to %d contexts: choose one cluster reference",
			len(config.Contexts))
	}
	var list []entry
	for _, name := range slices.Sorted(maps.Keys(config.Contexts)) {
		c := config.Contexts[name]
		e := entry{
			name:    name,
			origin:  o.Origin,
			context: c,
			cluster: config.Clusters[c.Cluster],
			user:    config.AuthInfos[c.AuthInfo].DeepCopy(),
		}
		e.origin.Reference = c.Cluster
		if o.Context != "" {
			e.name = o.Context
		}
		c.Cluster = e.name
		c.AuthInfo = e.name
		c.Extensions = e.origin.mark()
		e.cluster.Extensions = e.origin.mark()
		e.user.Extensions = e.origin.mark()
		if name == config.CurrentContext {
			list = slices.Insert(list, 0, e)
		} else {
			list = append(list, e)
		}
	}
	return list, nil
}

// file is a kubeconfig file that has been read in order to be changed.
type file struct {
	path string
	// info is nil if the file does not exist.
	info   os.FileInfo
	config *clientcmdapi.Config
	// before is the encoded config before any change.
	before []byte
}

// fileSet has the kubeconfig files in the order in which kubectl reads them.
type fileSet []*file

func openAll(paths []string) (fileSet, error) {
	var set fileSet
	for _, path := range paths {
		f, err := openFile(path)
		if err != nil {
			return nil, fmt.Errorf("kubeconfig %s: %w", path, err)
		}
		set = append(set, f)
	}
	return set, nil
}

func openFile(path string) (*file, error) {
	f := &file{path: path, config: clientcmdapi.NewConfig()}
	target, err := filepath.EvalSymlinks(path)
	if errors.Is(err, os.ErrNotExist) {
		if _, err := os.Lstat(path); err == nil {
			return nil, errors.New("broken symbolic link")
		}
		return f, nil
	}
	if err != nil {
		return nil, err
	}
	f.path = target
	f.info, err = os.Stat(target)
	if err != nil {
		return nil, err
	}
	if !f.info.Mode().IsRegular() {
		return nil, errors.New("not a regular file")
	}
	f.config, err = readConfig(target)
	if err != nil {
		return nil, err
	}
	f.before, err = clientcmd.Write(*f.config)
	return f, err
}

// put adds an entry. If the name is already used by entries with a different origin, and force is
// false, put adds nothing and returns descriptions of those entries.
func (s fileSet) put(e entry, force bool) (taken []string) {
	var changes []func()
	try := func(kind string, has func(*clientcmdapi.Config) (map[string]runtime.Object, bool), set setter) {
		at := s.defaultFile()
		ours := false
		for _, f := range s {
			extensions, found := has(f.config)
			if !found {
				continue
			}
			at = f
			ours = e.origin.isMarkedIn(extensions)
			if !force && !ours {
				taken = append(taken, fmt.Sprintf("%s %q of %s", kind, e.name, f.path))
				return
			}
			break
		}
		changes = append(changes, func() { set(at.config, ours) })
	}
	try("context", func(c *clientcmdapi.Config) (map[string]runtime.Object, bool) {
		old, found := c.Contexts[e.name]
		return extensionsOf(old, func(o *clientcmdapi.Context) map[string]runtime.Object { return o.Extensions }), found
	}, func(c *clientcmdapi.Config, ours bool) { update(c.Contexts, e.name, e.context, ours, mergedContext) })
	try("cluster", func(c *clientcmdapi.Config) (map[string]runtime.Object, bool) {
		old, found := c.Clusters[e.name]
		return extensionsOf(old, func(o *clientcmdapi.Cluster) map[string]runtime.Object { return o.Extensions }), found
	}, func(c *clientcmdapi.Config, ours bool) { update(c.Clusters, e.name, e.cluster, ours, mergedCluster) })
	try("user", func(c *clientcmdapi.Config) (map[string]runtime.Object, bool) {
		old, found := c.AuthInfos[e.name]
		return extensionsOf(old, func(o *clientcmdapi.AuthInfo) map[string]runtime.Object {
			return o.Extensions
		}), found
	}, func(c *clientcmdapi.Config, ours bool) { update(c.AuthInfos, e.name, e.user, ours, mergedUser) })
	if len(taken) > 0 {
		return taken
	}
	for _, change := range changes {
		change()
	}
	return nil
}

// setter writes one entry into a file. ours says whether that file has the entry from an earlier
// merge of the same cloud.
type setter func(c *clientcmdapi.Config, ours bool)

// update merges fresh into the entry with this name. An unrelated entry (ours is false) is replaced
// completely, because its proxy or plugin must not get this cloud's credentials.
func update[T any](entries map[string]*T, name string, fresh *T, ours bool, merge func(old, fresh *T) *T) {
	if !ours {
		delete(entries, name)
	}
	entries[name] = merge(entries[name], fresh)
}

func (s fileSet) namespaceOf(name string) string {
	for _, f := range s {
		if found := f.config.Contexts[name]; found != nil {
			return found.Namespace
		}
	}
	return ""
}

func (s fileSet) hasContext(name string) bool {
	return slices.ContainsFunc(s, func(f *file) bool { return f.config.Contexts[name] != nil })
}

// extensionsOf returns the extensions of an entry, or nil if the entry is nil.
func extensionsOf[T any](entry *T, of func(*T) map[string]runtime.Object) map[string]runtime.Object {
	if entry == nil {
		return nil
	}
	return of(entry)
}

// defaultFile returns the file to which kubectl adds new entries.
func (s fileSet) defaultFile() *file {
	for _, f := range s {
		if f.info != nil {
			return f
		}
	}
	return s[len(s)-1]
}

func (s fileSet) current() (name string) {
	for _, f := range s {
		name = cmp.Or(name, f.config.CurrentContext)
	}
	return name
}

// setCurrent sets the current context in the first file that has one, because kubectl uses that
// file's setting.
func (s fileSet) setCurrent(name string) {
	for _, f := range s {
		if f.config.CurrentContext != "" {
			f.config.CurrentContext = name
			return
		}
	}
	s.defaultFile().config.CurrentContext = name
}

// save writes the files that changed.
func (s fileSet) save() (changed []string, err error) {
	for _, f := range s {
		after, err := clientcmd.Write(*f.config)
		if err != nil {
			return changed, fmt.Errorf("kubeconfig %s: %w", f.path, err)
		}
		staysAbsent := f.before == nil && clientcmdapi.IsConfigEmpty(f.config)
		if bytes.Equal(after, f.before) || staysAbsent {
			continue
		}
		if err := replace(f.path, after, f.info); err != nil {
			return changed, fmt.Errorf("kubeconfig %s: %w", f.path, err)
		}
		changed = append(changed, f.path)
	}
	return changed, nil
}

// WithFullNames renames the contexts, clusters and users of a received kubeconfig to
// USER@REFERENCE/PROJECT/CLOUD. The names must be unique because kubectl uses the first entry with
// each name when KUBECONFIG lists several files. A duplicate would hide a logical cloud, or send
// its credential to another cluster. Each context also stays available under its short name,
// USER@REFERENCE.
func WithFullNames(text []byte, origin Origin) ([]byte, error) {
	list, err := entries(text, Options{Origin: origin})
	if err != nil {
		return nil, err
	}
	config := clientcmdapi.NewConfig()
	for i, short := range list {
		e := short.withFullName()
		config.Contexts[short.name] = e.context
		config.Contexts[e.name] = e.context
		config.Clusters[e.name] = e.cluster
		config.AuthInfos[e.name] = e.user
		if i == 0 {
			config.CurrentContext = e.name
		}
	}
	written, err := clientcmd.Write(*config)
	if err != nil {
		return nil, fmt.Errorf("encode kubeconfig: %w", err)
	}
	return written, nil
}

// Join combines several results of [WithFullNames] into one kubeconfig. The first provides the
// current context. If a short name occurs twice, the earlier kubeconfig gets it.
func Join(texts ...[]byte) ([]byte, error) {
	all := clientcmdapi.NewConfig()
	for _, text := range slices.Backward(texts) {
		one, err := kubeconfig.Load(text)
		if err != nil {
			return nil, fmt.Errorf("join kubeconfigs: %w", err)
		}
		maps.Copy(all.Contexts, one.Contexts)
		maps.Copy(all.Clusters, one.Clusters)
		maps.Copy(all.AuthInfos, one.AuthInfos)
		all.CurrentContext = one.CurrentContext
	}
	return clientcmd.Write(*all)
}

func (e entry) withFullName() entry {
	e.name += e.origin.suffix()
	e.context = e.context.DeepCopy()
	e.context.Cluster = e.name
	e.context.AuthInfo = e.name
	return e
}
