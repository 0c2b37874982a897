package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSectionsAreIndependent(t *testing.T) {
	t.Parallel()
	errFailed := errors.New("no leader")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	endingWith := func(name string, end func() error) section {
		return section{name, fixedText(name), func(_ context.Context, b *bench) error {
			require.NoError(t, os.Mkdir(filepath.Join(b.dir, "cluster"), 0o700),
				"a section must not find the data of another")
			return b.add([]figure{{Name: name}}, end())
		}}
	}

	b := &bench{}
	err := b.measureAll(ctx, t.TempDir(), []section{
		endingWith("fails", func() error { return errFailed }),
		endingWith("interrupted", func() error {
			interrupt()
			return nil
		}),
		endingWith("last", func() error { return nil }),
	})

	require.ErrorIs(t, err, errFailed)
	require.ErrorIs(t, err, context.Canceled)
	require.Equal(t, []figure{{Name: "fails"}, {Name: "interrupted"}}, b.figures)
}
