package main

import (
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
)

// logFlags configure the server's log on standard error.
type logFlags struct {
	LogFormat logFormat `default:"text" env:"STATUSWIRE_LOG_FORMAT" values:"text,json" placeholder:"FORMAT" help:"Log format: text or json. Default: ${default}."`
	LogLevel  logLevel  `default:"info" env:"STATUSWIRE_LOG_LEVEL" values:"debug,info,warn,error" placeholder:"LEVEL" help:"Lowest level to log: debug, info, warn or error. Default: ${default}."`
}

type (
	logFormat string
	logLevel  slog.Level
)

const logJSON logFormat = "json"

// UnmarshalText implements encoding.TextUnmarshaler.
func (f *logFormat) UnmarshalText(text []byte) error {
	*f = logFormat(strings.ToLower(string(text)))
	if *f != logJSON && *f != "text" {
		return fmt.Errorf("%q is not a log format: use text or json", text)
	}
	return nil
}

// UnmarshalText implements encoding.TextUnmarshaler.
func (l *logLevel) UnmarshalText(text []byte) error {
	level, ok := map[string]slog.Level{
		"debug": slog.LevelDebug, "info": slog.LevelInfo, "warn": slog.LevelWarn, "warning": slog.LevelWarn, "error": slog.LevelError,
	}[strings.ToLower(string(text))]
	if !ok {
		return fmt.Errorf("%q is not a log level: use debug, info, warn or error", text)
	}
	*l = logLevel(level)
	return nil
}

func (f logFlags) logger(w io.Writer) *slog.Logger {
	opts := &slog.HandlerOptions{Level: slog.Level(f.LogLevel)}
	if f.LogFormat != logJSON {
		return slog.New(slog.NewTextHandler(w, opts))
	}
	// Format Stringers (durations, addresses, masked secrets) the same way as the text handler.
	opts.ReplaceAttr = func(_ []string, a slog.Attr) slog.Attr {
		if s, ok := a.Value.Any().(fmt.Stringer); ok && a.Value.Kind() != slog.KindTime {
			return slog.String(a.Key, fmt.Sprint(s))
		}
		return a
	}
	return slog.New(slog.NewJSONHandler(w, opts))
}

// stdoutSharesLog reports whether standard output is interleaved with the log: both streams are
// the same file, or this is a container's main process, whose streams the runtime merges.
func stdoutSharesLog(std streams) bool {
	if os.Getpid() == 1 {
		return true
	}
	log, ok := std.err.(*os.File)
	if !ok {
		return false
	}
	info, err := log.Stat()
	return err == nil && isFile(info, std.out)
}

// logsJSON reports whether args run the server with a JSON log, even if they do not parse.
func logsJSON(args []string) bool {
	format := getenv("STATUSWIRE_LOG_FORMAT")
	for i, arg := range args {
		if value, ok := strings.CutPrefix(arg, "--log-format="); ok {
			format = value
		} else if i > 0 && args[i-1] == "--log-format" {
			format = arg
		}
	}
	return len(args) > 0 && args[0] == "serve" && strings.EqualFold(format, string(logJSON))
}
