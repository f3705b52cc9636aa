package hapax_test

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"hapax/internal/testkit"
)

func TestTheGuidesShowCodeThatCompiles(t *testing.T) {
	read := func(paths ...string) (text string) {
		for _, path := range paths {
			data, err := os.ReadFile(path)
			testkit.Is(t, err, nil)
			text += string(data)
		}
		return text
	}
	guides := read("README.md", "../../../docs/guides/go.md", "../../../docs/guides/go-frameworks.md", "../../../docs/reference/go.md")
	// A guide shows the bodies of these functions without their indentation.
	bodies := read("examples/once/main.go", "examples/shop/main.go", "example_test.go", "hapaxhttp/example_test.go", "hapaxgin/example_test.go")
	sources := strings.ReplaceAll(bodies, "\n\t", "\n")
	for _, block := range regexp.MustCompile("(?s)```go\n(.*?)```").FindAllStringSubmatch(guides, -1) {
		if !strings.Contains(sources, block[1]) {
			t.Errorf("this is in no example:\n%s", block[1])
		}
	}
}
