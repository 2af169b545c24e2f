//go:build !linux

package main

func resourceLimit() (bytes int64, ok bool) { return 0, false }
