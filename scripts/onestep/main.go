// Command onestep reports Go code that takes several steps on one line: if and switch headers that
// do more than declare variables, parallel assignments other than swaps, and conditions that mix &&
// and || without parentheses.
//
//	go run ./scripts/onestep PATH...
//
// It only parses, so it checks every file below a path whatever its build tags or module. It skips
// generated files and hidden folders. The exit code is 1 if it reports anything.
package main

import (
	"fmt"
	"go/ast"
	"go/token"
	"go/types"
	"io"
	"os"
	"slices"

	"github.com/keysteward/keysteward/scripts/internal/gofiles"
)

const (
	headerAdvice      = "a header may only declare variables with :=; move this statement to its own line above"
	assignmentAdvice  = "several values are assigned at once: assign one per line"
	declarationAdvice = "several values are declared at once: declare one per line"
	conditionAdvice   = "&& and || are mixed without parentheses: give this part of the condition a name"
)

func main() {
	os.Exit(run(os.Args[1:], os.Stderr))
}

// run checks the files and folders, prints what it finds and returns the exit code.
func run(paths []string, out io.Writer) int {
	if len(paths) == 0 {
		fmt.Fprintln(out, "usage: onestep PATH...")
		return 2
	}
	code := 0
	for _, path := range paths {
		findings, err := checkTree(path)
		if err != nil {
			fmt.Fprintln(out, "onestep:", err)
			return 2
		}
		for _, finding := range findings {
			fmt.Fprintln(out, finding)
			code = 1
		}
	}
	return code
}

// checkTree returns the findings of all Go files at or below root, each as "file:line:column:
// advice".
func checkTree(root string) ([]string, error) {
	var findings []string
	err := gofiles.Walk(root, func(file gofiles.File) error {
		findings = append(findings, checkFile(file.Positions, file.Syntax)...)
		return nil
	})
	return findings, err
}

func checkFile(positions *token.FileSet, file *ast.File) []string {
	var findings []string
	report := func(node ast.Node, advice string) {
		findings = append(findings, fmt.Sprintf("%s: %s", positions.Position(node.Pos()), advice))
	}
	checkHeader := func(statement ast.Stmt) {
		if statement != nil && !isDeclaration(statement) {
			report(statement, headerAdvice)
		}
	}
	// A clause of a for header has room for one statement only, so it may assign in parallel.
	loopClauses := map[ast.Stmt]bool{}
	for node := range ast.Preorder(file) {
		switch node := node.(type) {
		case *ast.IfStmt:
			checkHeader(node.Init)
		case *ast.SwitchStmt:
			checkHeader(node.Init)
		case *ast.TypeSwitchStmt:
			checkHeader(node.Init)
		case *ast.ForStmt:
			loopClauses[node.Init] = true
			loopClauses[node.Post] = true
		case *ast.AssignStmt:
			if len(node.Rhs) > 1 && !loopClauses[node] && !isSwap(node) {
				report(node, assignmentAdvice)
			}
		case *ast.ValueSpec:
			if len(node.Values) > 1 {
				report(node, declarationAdvice)
			}
		case *ast.BinaryExpr:
			for _, operand := range []ast.Expr{node.X, node.Y} {
				if node.Op == token.LOR && isConjunction(operand) {
					report(operand, conditionAdvice)
				}
			}
		}
	}
	return findings
}

func isConjunction(expression ast.Expr) bool {
	binary, ok := expression.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

func isDeclaration(statement ast.Stmt) bool {
	assignment, ok := statement.(*ast.AssignStmt)
	return ok && assignment.Tok == token.DEFINE
}

// isSwap reports whether the assignment only exchanges or rotates the values of its targets.
func isSwap(assignment *ast.AssignStmt) bool {
	return assignment.Tok == token.ASSIGN && slices.Equal(sortedTexts(assignment.Lhs), sortedTexts(assignment.Rhs))
}

func sortedTexts(expressions []ast.Expr) []string {
	var texts []string
	for _, expression := range expressions {
		texts = append(texts, types.ExprString(expression))
	}
	slices.Sort(texts)
	return texts
}
