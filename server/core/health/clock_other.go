//go:build !linux

package health

func clockIsSynchronized() (synchronized, known bool) { return false, false }
