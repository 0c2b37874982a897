package main

import (
	"fmt"
	"strings"

	"github.com/spf13/pflag"

	"github.com/keysteward/keysteward/client/cli"
	"github.com/keysteward/keysteward/cluster/server"
)

const introduction = `<!-- Written by make generate from the flags in cluster/server: change them there. -->
# Configuration

A member of the cluster is configured by flags of ` + "`keysteward server`" + ` or by environment variables. A flag
takes precedence over its variable, and the variable over the default. Flags that take several values take them
separated by commas. Other commands name their variables in the same way.
`

// configuration returns the page of the server's flags in GitHub Flavored Markdown.
func configuration(groups []server.FlagGroup) string {
	var page strings.Builder
	page.WriteString(introduction)
	for _, group := range groups {
		fmt.Fprintf(&page,
			"\n## %s\n\n| Flag | Environment variable | Default | Description |\n| --- | --- | --- | --- |\n",
			escapeMarkdown(group.Subject))
		group.Flags.VisitAll(func(f *pflag.Flag) {
			fmt.Fprintf(&page, "| `--%s` | `%s` | %s | %s |\n",
				f.Name, cli.EnvName(f.Name), defaultOf(f), escapeMarkdown(f.Usage))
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
