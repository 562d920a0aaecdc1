package main

import (
	"context"
	"fmt"
	"io"
	"time"
)

// count works in steps until ctx ends, and prints the number of each step when it begins. It skips
// a step if allowed reports false. Like a good consumer, it finishes a step that it has begun.
func count(ctx context.Context, step time.Duration, allowed func() bool, out io.Writer) error {
	for n := 1; ctx.Err() == nil; time.Sleep(step) {
		if !allowed() {
			continue
		}
		if _, err := fmt.Fprintln(out, "step", n); err != nil {
			return err
		}
		n++
	}
	_, err := fmt.Fprintln(out, "stopped")
	return err
}
