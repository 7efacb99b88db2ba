//go:build e2e

package e2e

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/creack/pty"

	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/status"
)

func TestShellExecDoesNotHarmCommand(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	// The reader begins once the pipe is full, which python3 has made non-blocking after exec's start.
	const nonBlocking = `python3 -c 'import os; os.set_blocking(3, False)'; head -c 1000000 /dev/zero && touch done`
	const slowReader = `python3 -c $'import fcntl,sys,termios,time\nwhile int.from_bytes(fcntl.ioctl(0,termios.FIONREAD,b"    "),sys.byteorder)<32768: time.sleep(.01)\nn=0\nwhile b:=sys.stdin.buffer.read1(4096): n+=len(b); time.sleep(.001)\nprint(n)'`
	for _, tt := range []struct {
		id, script     string
		code           int
		stdout, stderr string
		state          status.RunState
	}{
		{"non-blocking", `$RUN sh -c "` + nonBlocking + `" 3>&1 | ` + slowReader, 0, "1000000\n", "", status.RunCompleted},
		{"non-blocking-later", `mkfifo f; { $RUN sh -c "(read -r line <f; ` + nonBlocking + `) &" 3>&1; echo >f; } | ` + slowReader, 0, "1000000\n", "", status.RunCompleted},
		{"stderr-full", `$RUN sh -c 'seq 50000 >&2 && touch done' 2>/dev/full`, 0, "", "", status.RunCompleted},
		{"stdout-full", `$RUN sh -c 'seq 50000 && touch done' >/dev/full`, 1, "", "no space left", status.RunFailed},
		{"full-later", `mkfifo f; $RUN sh -c '(read -r line <f; seq 50000 >&2 && touch done) &' 2>/dev/full; echo >f`, 0, "", "", status.RunCompleted},
		{"flock", `mkfifo f; (flock 9; $RUN sh -c '(read -r line <f; touch done; echo late) 9>&- &') 9>lock; flock -n lock echo free; echo >f`, 0, "free\nlate\n", "", status.RunCompleted},
	} {
		t.Run(tt.id, func(t *testing.T) {
			job := r.start(t, `RUN="$EXEC --id `+tt.id+` --"; `+tt.script)
			job.want(t, tt.code, tt.stdout, tt.stderr)
			job.wantFile(t, "done", true)
			r.awaitRun(t, tt.id, tt.state)
		})
	}
}

func TestShellPromptWorksUnderTimeout(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	const prompt = `sh -c 'echo "name$((1+1))?"; read -r name; touch $name'`
	for id, line := range map[string]string{
		"inside":    `$EXEC --id inside -- timeout --foreground 600 ` + prompt + ` | cat`,
		"password":  `$EXEC --id password -- timeout --foreground 600 sh -c 'stty -echo; "$@"' - ` + prompt + ` | cat`,
		"outside":   `timeout --foreground 600 $EXEC --id outside -- ` + prompt,
		"in-script": `bash -c '"$@"; true' - $EXEC --id in-script -- timeout --foreground 600 ` + prompt,
	} {
		t.Run(id, func(t *testing.T) {
			shell := r.startTerminal(t)
			shell.send(t, line+"\n")
			awaitPrinted(t, &shell.out, "name2?")
			shell.send(t, "typed\n")
			r.wantOutput(t, id, status.RunCompleted, "name2?\n")
			shell.wantFile(t, "typed", true)
		})
	}
}

func TestShellExecGivesCommandTerminal(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	shell := r.startTerminal(t)
	step := func(input, output string) {
		t.Helper()
		shell.send(t, input)
		awaitPrinted(t, &shell.out, output)
	}

	// Unlike input, readline does not flush the output.
	step(`DB_PASSWORD=hunter22 $EXEC --id print -- python3 -c 'import sys; print("\033[31mhun\033[0mter22", 6*7); sys.stdin.readline()'`+"\n", "\x1b[31mhun\x1b[0mter22 42\r\n")
	testkit.Eventually(t, "the line is stored while the command runs", func() bool {
		return r.awaitRun(t, "print", status.RunRunning).Parts["output"] == "[hidden] 42\n"
	})
	shell.send(t, "\n")
	r.awaitRun(t, "print", status.RunCompleted)

	step(`$EXEC -- python3 -c $'import os,time\nprint("columns", os.get_terminal_size()[0])\nwhile os.get_terminal_size()[0] != 150: time.sleep(.01)\nprint("re"+"sized")'`+"\n", "columns 200")
	testkit.Must(t, pty.Setsize(shell.stdin.(*os.File), &pty.Winsize{Rows: 24, Cols: 150}))
	awaitPrinted(t, &shell.out, "resized")

	step(`$EXEC --id curses -- python3 -c 'import curses; curses.wrapper(lambda s: (s.addstr("ke"+"y?"), open(s.getkey(), "w")))'`+"\n", "key?")
	shell.send(t, "k")
	r.awaitRun(t, "curses", status.RunCompleted)
	shell.wantFile(t, "k", true)

	step(`seq 7000 7999 >lines; $EXEC --id less -- less lines`+"\n", "7022")
	shell.send(t, "q")
	r.awaitRun(t, "less", status.RunCompleted)

	shell.send(t, `$EXEC --id pager -- git -p config --file /dev/null --default "$(cat lines)" --get a.b`+"\n")
	r.awaitRun(t, "pager", status.RunCompleted)

	step(`mkfifo f; $EXEC -- sh -c '(read -r line <f; echo "late$((1+1))") &'; echo >f`+"\n", "late2")
	shell.send(t, `$EXEC --id pipe --no-pty -- test ! -t 1`+"\n")
	r.awaitRun(t, "pipe", status.RunCompleted)
}

func TestShellExecKeepsWhatTheTerminalShows(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	shell := r.startTerminal(t)
	for id, c := range map[string]struct{ flag, printed, want string }{
		"redrawn": {"", `'\e[2K\e[1GUploaded %s' 1 2`, "\x1b[2K\x1b[1GUploaded 1\x1b[2K\x1b[1GUploaded 2"},
		"wrapped": {"", `'%0220d\r\e[K\e[Aok' 0`, strings.Repeat("0", 220) + "\x1b[?200y\r\x1b[K\x1b[Aok"},
		"saved":   {"", `'\e7a\e8b'`, "\x1b[sa\x1b[ub"},
		"plain":   {"", `'\e]0;title\a\e[?25l\e[31m\e[Kred\e[m\e[K'`, "red"},
		"colored": {"--color", `'\e[31mhun\e[0mter\e[1C22 \e[32mok'`, "\x1b[31m[hidden]\x1b[0m \x1b[32mok"},
	} {
		shell.send(t, "DB_PASSWORD=hunter22 $EXEC --id "+id+" "+c.flag+" -- printf "+c.printed+"\n")
		r.wantOutput(t, id, status.RunCompleted, c.want)
	}
}

func TestShellJobOutlivesItsTerminal(t *testing.T) {
	t.Parallel()
	r := newShellRig(t)
	const job = `touch begun; until [ -e closed ]; do sleep 0.05; done; echo finished || exit 9; exit $1`
	for _, tt := range []struct {
		id, line string
		code     int
	}{
		{"disowned", `$RUN -- sh job.sh & disown`, 0},
		{"failing", `$RUN -- sh job.sh 3 & disown`, 3},
		{"no-pty", `$RUN --no-pty -- sh job.sh & disown`, 0},
		{"stderr-apart", `$RUN -- sh job.sh 2>errors & disown`, 0},
		{"setsid", `setsid -f $RUN -- sh job.sh`, 0},
		{"nohup", `nohup $RUN -- sh job.sh &`, 0},
		{"ignores-hangup", `$RUN -- sh -c 'trap "" HUP; touch typed; . ./job.sh'`, 0},
		{"closed-before", `(sh job.sh; $RUN -- sh job.sh) & disown`, 0},
		{"nested", `$RUN -- $EXEC --parent nested -- sh job.sh & disown`, 0},
	} {
		t.Run(tt.id, func(t *testing.T) {
			// Nothing reads the terminal, because a pending read would keep it open.
			shell := r.script(t, `RUN="$EXEC --id `+tt.id+`" HISTFILE= exec bash --norc --noediting -i`)
			dir := os.DirFS(shell.Dir)
			testkit.Must(t, os.WriteFile(filepath.Join(shell.Dir, "job.sh"), []byte(job), 0o600))
			terminal, err := pty.Start(shell)
			testkit.Must(t, err)
			defer terminal.Close()
			_, err = terminal.WriteString(tt.line + "\n>typed\n")
			testkit.Must(t, err)
			testkit.Eventually(t, "the job has begun", func() bool {
				_, begun := fs.Stat(dir, "begun")
				_, typed := fs.Stat(dir, "typed")
				return begun == nil && typed == nil
			})
			testkit.Must(t, terminal.Close())
			_ = shell.Wait() // it dies of the hangup
			testkit.Must(t, os.WriteFile(filepath.Join(shell.Dir, "closed"), nil, 0o600))

			var run status.Run
			testkit.Eventually(t, "the run has ended", func() bool {
				return json.Unmarshal([]byte(r.command(t, "", "run", "show", "c1", tt.id, "--json").out), &run) == nil && run.State.Ended()
			})
			if tt.code == 0 && run.State != status.RunCompleted || tt.code != 0 && string(run.Error) != fmt.Sprintf(`"exit code %d"`, tt.code) {
				t.Errorf("the run is %s with the error %s after exit code %d", run.State, run.Error, tt.code)
			}
			if got := run.Parts["output"]; got != "finished\n" {
				t.Errorf("the output is %q", got)
			}
		})
	}
}
