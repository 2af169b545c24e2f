package export

import (
	"strings"
	"testing"
)

func TestIncompleteConditionOfExport(t *testing.T) {
	_, err := Query(Spec{Where: "price >"})
	if err == nil || !strings.Contains(err.Error(), "found the end of the condition") {
		t.Errorf("got error %v", err)
	}
}
