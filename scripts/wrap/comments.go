package main

import (
	"go/ast"
	"go/format"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/keysteward/keysteward/scripts/internal/gofiles"
)

const (
	maxWidth = 100
	tabWidth = 4
)

var (
	// directive matches comments for programs, such as //go:build and //nolint:gosec.
	directive = regexp.MustCompile(`^//[a-z0-9]+:[a-z0-9]`)
	// prose splits a line into the slashes with their spaces, a list item's marker, and the words.
	prose = regexp.MustCompile(`^(// +)((?:[-*+]|[0-9]+[.)]) +)?(\S.*)$`)
	// wholeLine matches a heading, the target of a link, and a directive of cgo.
	wholeLine = regexp.MustCompile(`^// (#|\[[^]]+\]: )`)
	// exampleOutput matches the start of the comment with which go test compares an example's
	// output.
	exampleOutput = regexp.MustCompile(`(?i)^(unordered )?output:`)
	// marker matches a word that would begin a list item or a heading at the start of a line.
	marker = regexp.MustCompile(`^([-*+#]|[0-9]+[.)])$`)
)

// comment is one line of a // comment.
type comment struct {
	line int
	// before is what precedes the slashes: indentation, and perhaps code.
	before string
	text   string
	// fixed means that a program reads the comment, so it must stay as it is.
	fixed bool
	// afterString means that the line begins inside a string, so no line may be added above it.
	afterString bool
}

func commentsOf(file gofiles.File) []comment {
	var comments []comment
	stringEnds := lastLinesOfStrings(file)
	for _, group := range file.Syntax.Comments {
		isExampleOutput := exampleOutput.MatchString(group.Text())
		for _, c := range group.List {
			if !strings.HasPrefix(c.Text, "//") {
				continue
			}
			at := file.Positions.PositionFor(c.Slash, false)
			lineStart := at.Offset - (at.Column - 1)
			comments = append(comments, comment{
				line:        at.Line,
				before:      string(file.Text[lineStart:at.Offset]),
				text:        c.Text,
				fixed:       isExampleOutput || directive.MatchString(c.Text),
				afterString: stringEnds[at.Line],
			})
		}
	}
	return comments
}

// lastLinesOfStrings returns the lines on which a string of several lines ends.
func lastLinesOfStrings(file gofiles.File) map[int]bool {
	lines := make(map[int]bool)
	for node := range ast.Preorder(file.Syntax) {
		if literal, ok := node.(*ast.BasicLit); ok && strings.Contains(literal.Value, "\n") {
			first := file.Positions.PositionFor(literal.Pos(), false).Line
			lines[first+strings.Count(literal.Value, "\n")] = true
		}
	}
	return lines
}

func widthOf(line string) int {
	return utf8.RuneCountInString(line) + (tabWidth-1)*strings.Count(line, "\t")
}

func (c comment) width() int { return widthOf(c.before + c.text) }

func (c comment) followsCode() bool { return strings.TrimSpace(c.before) != "" }

// isTooWide excuses a single word on a line of its own, such as a URL.
func (c comment) isTooWide() bool {
	isOneWord := len(strings.Fields(c.before+c.text)) <= 2 && !c.followsCode()
	return c.width() > maxWidth && !c.fixed && !isOneWord
}

// wrap repeats its edits until none is left, because formatting realigns the comments after code.
func wrap(file gofiles.File) (gofiles.File, error) {
	for {
		edited := editOnce(file)
		if edited == string(file.Text) {
			return file, nil
		}
		formatted, err := format.Source([]byte(edited))
		if err != nil || slices.Equal(formatted, file.Text) {
			return file, err
		}
		file, err = gofiles.Parse(file.Path, formatted)
		if err != nil {
			return file, err
		}
	}
}

func editOnce(file gofiles.File) string {
	lines := strings.Split(string(file.Text), "\n")
	// Editing from the end keeps the numbers of the earlier lines valid.
	for _, p := range slices.Backward(paragraphsOf(commentsOf(file))) {
		if !slices.ContainsFunc(p.comments, comment.isTooWide) {
			continue
		}
		first := p.comments[0].line - 1
		lines = slices.Replace(lines, first, first+len(p.comments), p.wrapped()...)
	}
	return strings.Join(lines, "\n")
}

// paragraph is a run of lines whose words may move between them: a paragraph, a list item, or one
// comment after code.
type paragraph struct {
	comments []comment
	// firstPrefix and nextPrefix begin with the slashes. They differ in a list item.
	firstPrefix string
	nextPrefix  string
	words       []string
}

// paragraphsOf omits the lines that must stay as they are, such as directives and examples of code.
func paragraphsOf(comments []comment) []*paragraph {
	var paragraphs []*paragraph
	var current *paragraph
	for _, c := range comments {
		parts := prose.FindStringSubmatch(c.text)
		if parts == nil || c.fixed || c.afterString || wholeLine.MatchString(c.text) {
			continue
		}
		prefix := parts[1]
		itemMarker := parts[2]
		if current == nil || itemMarker != "" || !current.continuesWith(c, prefix) {
			current = &paragraph{
				firstPrefix: prefix + itemMarker,
				nextPrefix:  prefix + strings.Repeat(" ", len(itemMarker)),
			}
			paragraphs = append(paragraphs, current)
		}
		current.comments = append(current.comments, c)
		current.words = append(current.words, strings.Split(parts[3], " ")...)
	}
	return paragraphs
}

func (p *paragraph) continuesWith(c comment, prefix string) bool {
	last := p.comments[len(p.comments)-1]
	isNextLine := c.line == last.line+1 && c.before == last.before
	return isNextLine && !c.followsCode() && prefix == p.nextPrefix
}

// wrapped returns the lines that replace the paragraph. A comment after code moves above that code,
// or into the block that the code opens. The formatter indents it later.
func (p *paragraph) wrapped() []string {
	first := p.comments[0]
	if !first.followsCode() {
		return p.fill(first.before)
	}
	code := strings.TrimRight(first.before, " \t")
	indentation := strings.TrimSuffix(code, strings.TrimLeft(code, "\t"))
	if strings.HasSuffix(code, "{") || strings.HasSuffix(code, ":") {
		return []string{code, indentation + "\t" + first.text}
	}
	return []string{indentation + first.text, code}
}

func (p *paragraph) fill(indentation string) []string {
	words := withMarkersAttached(p.words)
	lines := []string{indentation + p.firstPrefix + words[0]}
	for _, word := range words[1:] {
		longer := lines[len(lines)-1] + " " + word
		if widthOf(longer) <= maxWidth {
			lines[len(lines)-1] = longer
		} else {
			lines = append(lines, indentation+p.nextPrefix+word)
		}
	}
	return lines
}

// withMarkersAttached joins each word that must not begin a line to the word before it. An empty
// word stands for a second space.
func withMarkersAttached(words []string) []string {
	attached := []string{words[0]}
	for _, word := range words[1:] {
		if word == "" || marker.MatchString(word) {
			attached[len(attached)-1] += " " + word
		} else {
			attached = append(attached, word)
		}
	}
	return attached
}
