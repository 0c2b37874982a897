package main

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/cobra/doc"
	"github.com/spf13/pflag"
)

// manPages writes a page for each command, such as keysteward-keys-import.1.
func manPages(root *cobra.Command, folder string, date time.Time) error {
	if err := os.MkdirAll(folder, 0o755); err != nil { //nolint:gosec // documentation is public
		return err
	}
	escapeForManPage(root)
	header := &doc.GenManHeader{Section: "1", Source: "Keysteward", Manual: "Keysteward Manual", Date: &date}
	if err := doc.GenManTree(root, header, folder); err != nil {
		return fmt.Errorf("man pages: %w", err)
	}
	return nil
}

// escapeForManPage escapes the texts of a command and its subcommands, because man pages are
// generated from Markdown.
func escapeForManPage(cmd *cobra.Command) {
	cmd.DisableAutoGenTag = true
	cmd.Short = escapeMarkdown(cmd.Short)
	cmd.Long = escapeMarkdown(cmd.Long)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) { f.Usage = escapeMarkdown(f.Usage) })
	for _, child := range cmd.Commands() {
		escapeForManPage(child)
	}
}

// completions writes a file for each shell to the path below folder (/usr/share) where the shell
// looks for it.
func completions(root *cobra.Command, folder string) error {
	for name, generate := range map[string]func(path string) error{
		"bash-completion/completions/keysteward": func(path string) error {
			return root.GenBashCompletionFileV2(path, true)
		},
		"zsh/vendor-completions/_keysteward": root.GenZshCompletionFile,
		"fish/vendor_completions.d/keysteward.fish": func(path string) error {
			return root.GenFishCompletionFile(path, true)
		},
	} {
		path := filepath.Join(folder, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil { //nolint:gosec // completions are public
			return err
		}
		if err := generate(path); err != nil {
			return fmt.Errorf("completion %s: %w", name, err)
		}
	}
	return nil
}
