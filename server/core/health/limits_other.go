//go:build !unix

package health

func openFilesLimit() (limit uint64, known bool) { return 0, false }
