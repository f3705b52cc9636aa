package hapaxtest

import (
	"os"
	"testing"

	"hapax/internal/testkit"
)

func TestMain(m *testing.M) { os.Exit(testkit.RunWithProgram(m)) }
