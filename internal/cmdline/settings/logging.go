package settings

import (
	"io"
	"log/slog"
	"strings"

	"github.com/go-logr/logr"
)

// Logging has the settings for log messages.
type Logging struct {
	Level  string
	Format string
}

// AddFlags adds the flags for log messages to f.
func (l *Logging) AddFlags(f *Flags) {
	f.Enum(&l.Level, "info", []string{"debug", "info", "warning", "error"},
		Flag{Name: "log-level", Usage: "the lowest level that is logged"})
	f.Enum(&l.Format, "json", []string{"json", "text"},
		Flag{Name: "log-format", Usage: "the format of log messages on standard error"})
}

// Logger makes a logger that writes to w.
func (l *Logging) Logger(w io.Writer) logr.Logger {
	levels := map[string]slog.Level{
		"debug": slog.LevelDebug, "info": slog.LevelInfo, "warning": slog.LevelWarn, "error": slog.LevelError,
	}
	opts := &slog.HandlerOptions{Level: levels[l.Level], ReplaceAttr: nameLevel}
	if l.Format == "text" {
		return logr.FromSlogHandler(slog.NewTextHandler(w, opts))
	}
	return logr.FromSlogHandler(slog.NewJSONHandler(w, opts))
}

// nameLevel names each level as the flag does. slog would write "WARN", and "INFO-1" for logr's V(1).
func nameLevel(_ []string, a slog.Attr) slog.Attr {
	if a.Key != slog.LevelKey {
		return a
	}
	level, ok := a.Value.Any().(slog.Level)
	if ok && level < slog.LevelInfo {
		return slog.String(slog.LevelKey, "debug")
	}
	if ok && level == slog.LevelWarn {
		return slog.String(slog.LevelKey, "warning")
	}
	return slog.String(slog.LevelKey, strings.ToLower(a.Value.String()))
}
