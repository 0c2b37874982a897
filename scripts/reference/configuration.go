package main

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/cluster/server"
)

const introduction = `<!-- Written by make generate from the flags in cluster/server: change them there. -->
# Configuration

These are the flags of ` + "`keysteward server`" + `. Each has an environment variable, such as
` + "`KEYSTEWARD_DATA_DIR` for `--data-dir`" + `, over which the flag takes precedence. Separate several values
by commas.
`

// configuration returns the page of the server's flags in GitHub Flavored Markdown.
func configuration(groups []server.FlagGroup) string {
	var page strings.Builder
	page.WriteString(introduction)
	for _, group := range groups {
		fmt.Fprintf(&page, "\n## %s\n\n| Flag | Default | Description |\n| --- | --- | --- |\n",
			escapeMarkdown(group.Subject))
		group.Flags.VisitAll(func(f *pflag.Flag) {
			fmt.Fprintf(&page, "| `--%s` | %s | %s |\n", f.Name, defaultOf(f), escapeMarkdown(f.Usage))
		})
	}
	return page.String()
}

// defaultOf is empty if there is no default, or if the description contains it.
func defaultOf(f *pflag.Flag) string {
	if f.DefValue == "" || f.DefValue == "[]" || strings.Contains(f.Usage, "(default: ") {
		return ""
	}
	return "`" + f.DefValue + "`"
}

// escapeMarkdown escapes s for Markdown.
func escapeMarkdown(s string) string {
	var escaped strings.Builder
	for i, r := range s {
		endsScheme := r == ':' && strings.HasPrefix(s[i:], "://")
		if strings.ContainsRune("\\`*_[]<>&|~", r) || endsScheme { // URLs must not become links.
			escaped.WriteByte('\\')
		}
		escaped.WriteRune(r)
	}
	return escaped.String()
}
