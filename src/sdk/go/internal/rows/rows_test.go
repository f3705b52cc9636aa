package rows

import (
	"bytes"
	"os"
	"testing"
)

func TestTheStatementsAreThoseOfAllSDKs(t *testing.T) {
	original, err := os.ReadFile("../../../sql/steps.json")
	if err != nil || !bytes.Equal(original, stepsJSON) {
		t.Errorf("copy src/sdk/sql/steps.json here: %v", err)
	}
}

func TestARowHasOnlyASCII(t *testing.T) {
	if got, want := asciiJSON("<é😀"), `"<\u00e9\ud83d\ude00"`; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
