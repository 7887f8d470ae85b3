package flotilla

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The library keeps the names and signatures that a release has offered. It may add to the list. A
// run with FLOTILLA_UPDATE_GOLDEN=1 takes the additions into it, and keeps every line that it has.
func TestReleasedAPI(t *testing.T) {
	const list = "testdata/api.txt"
	text, err := os.ReadFile(list)
	if err != nil {
		t.Fatal(err)
	}
	promised := strings.Split(strings.TrimSpace(string(text)), "\n")
	var found []string
	sources, _ := filepath.Glob("*.go")
	for _, source := range sources {
		if strings.HasSuffix(source, "_test.go") {
			continue
		}
		file, err := parser.ParseFile(token.NewFileSet(), source, nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		found = append(found, exportsOf(file)...)
	}
	if os.Getenv("FLOTILLA_UPDATE_GOLDEN") != "" {
		all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(promised, found))))
		if err := os.WriteFile(list, []byte(strings.TrimSpace(strings.Join(all, "\n"))+"\n"), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	for _, line := range promised {
		if !slices.Contains(found, line) {
			t.Errorf("removed or changed: %s", line)
		}
	}
}

// exportsOf returns a line for each exported function, method, type, field, constant and variable.
func exportsOf(file *ast.File) (lines []string) {
	add := func(owner string, name *ast.Ident, what string) {
		if name.IsExported() {
			lines = append(lines, strings.TrimSpace(owner+name.Name+" "+what))
		}
	}
	ast.Inspect(file, func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncDecl:
			if node.Recv == nil {
				add("", node.Name, typeParameters(node.Type.TypeParams)+withoutNames(node.Type))
			} else if owner := withoutNames(node.Recv.List[0].Type); ast.IsExported(strings.TrimLeft(owner, "*")) {
				add(owner+".", node.Name, withoutNames(node.Type))
			}
			return false
		case *ast.ValueSpec:
			for _, name := range node.Names {
				add("", name, "value "+withoutNames(node.Type))
			}
			return false
		case *ast.TypeSpec:
			structure, ok := node.Type.(*ast.StructType)
			if !ok {
				// An interface is one line, since a new method breaks its implementations.
				add("", node.Name, "type "+typeParameters(node.TypeParams)+withoutNames(node.Type))
			} else if node.Name.IsExported() {
				add("", node.Name, "type "+typeParameters(node.TypeParams)+"struct")
				for _, field := range structure.Fields.List {
					for _, name := range field.Names {
						add(node.Name.Name+".", name, withoutNames(field.Type))
					}
					if field.Names == nil {
						add("", node.Name, "embeds "+withoutNames(field.Type))
					}
				}
			}
			return false
		}
		return true
	})
	return lines
}

func typeParameters(list *ast.FieldList) string {
	if list == nil {
		return ""
	}
	return fmt.Sprintf("[%s]", typesOf(list))
}

// withoutNames leaves out the names of parameters, which callers do not depend on.
func withoutNames(expression ast.Expr) string {
	switch expression := expression.(type) {
	case nil:
		return ""
	case *ast.FuncType:
		return fmt.Sprintf("func(%s) (%s)", typesOf(expression.Params), typesOf(expression.Results))
	}
	return types.ExprString(expression)
}

func typesOf(list *ast.FieldList) string {
	if list == nil {
		return ""
	}
	var each []string
	for _, field := range list.List {
		for range max(1, len(field.Names)) {
			each = append(each, withoutNames(field.Type))
		}
	}
	return strings.Join(each, ", ")
}
