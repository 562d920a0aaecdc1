package logging

import (
	"log/slog"

	"github.com/go-logr/logr"
)

// Warn logs a problem that a user must fix, although the program goes on. logr has no such level,
// so a logger that is not based on slog gets the line as info.
func Warn(log logr.Logger, message string, keysAndValues ...any) {
	slog.New(logr.ToSlogHandler(log)).Warn(message, keysAndValues...)
}

// WarnIf logs a warning after a failure, and otherwise the same line at the level info.
func WarnIf(failed bool, log logr.Logger, message string, keysAndValues ...any) {
	if failed {
		Warn(log, message, keysAndValues...)
		return
	}
	log.Info(message, keysAndValues...)
}
