package node

import (
	"strings"
	"testing"

	"spoor/server/delivery/export"
)

func TestIncompleteConditionOfExport(t *testing.T) {
	_, err := exportQuery(export.Spec{Where: "price >"})
	if err == nil || !strings.Contains(err.Error(), "found the end of the condition") {
		t.Errorf("got error %v", err)
	}
}
