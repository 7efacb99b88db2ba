package broadcaster_test

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/statuswire/statuswire/broadcaster"
	"github.com/statuswire/statuswire/internal/testutil/logtest"
	"github.com/statuswire/statuswire/internal/testutil/runstest"
	"github.com/statuswire/statuswire/internal/testutil/testkit"
	"github.com/statuswire/statuswire/internal/worker/apiclient"
	"github.com/statuswire/statuswire/status"
)

var (
	errBoom      = errors.New("boom")
	errSnoozed   = errors.New("snoozed by the work")
	errPostponed = errors.New("postponed by the call")
)

// network is a worker's way to the server, which a test can cut.
type network struct {
	mu     sync.Mutex
	isDown bool
	conns  []net.Conn

	refusals atomic.Int32
}

func (n *network) Dial(kind, address string) (net.Conn, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.isDown {
		n.refusals.Add(1)
		return nil, errors.New("the network is down")
	}
	conn, err := net.Dial(kind, address)
	if err == nil {
		n.conns = append(n.conns, conn)
	}
	return conn, err
}

func (n *network) setDown(isDown bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isDown = isDown
	for _, conn := range n.conns {
		if isDown {
			_ = conn.Close()
		}
	}
}

// delivery runs one row of the table.
type delivery struct {
	scenario
	row      runstest.Delivery
	network  network
	sent     *sentRequests
	shutDown context.CancelFunc
	commits  int

	deadline *deadlineContext
	fault    atomic.Pointer[proxyFault] // nil while requests reach the server
	other    *broadcaster.Run
	flooded  int
	logStart int
}

// deadlineContext turns its cancellation into a deadline that has passed.
type deadlineContext struct {
	context.Context
	hasPassed atomic.Bool
}

func (c *deadlineContext) Value(any) any { return nil }

func (c *deadlineContext) Err() error {
	if c.Context.Err() != nil && c.hasPassed.Load() {
		return context.DeadlineExceeded
	}
	return c.Context.Err()
}

// proxyFault replies to a request in the server's place. It may pass the request on to next.
type proxyFault func(r *http.Request, next http.RoundTripper) (*http.Response, error)

// proxyTransport applies its fault while it has one.
type proxyTransport struct {
	http.RoundTripper
	fault *atomic.Pointer[proxyFault]
}

func (t proxyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if fault := t.fault.Load(); fault != nil {
		return (*fault)(r, t.RoundTripper)
	}
	return t.RoundTripper.RoundTrip(r)
}

func errorResponse(err *status.Error) *http.Response {
	return &http.Response{StatusCode: err.Code, Body: io.NopCloser(bytes.NewReader(err.Response()))}
}

func rejectWrites(r *http.Request, next http.RoundTripper) (*http.Response, error) {
	if r.Method == http.MethodGet {
		return next.RoundTrip(r)
	}
	return errorResponse(status.ErrUnavailable.Withf("no space left on device")), nil
}

func loseReplies(r *http.Request, next http.RoundTripper) (*http.Response, error) {
	response, err := next.RoundTrip(r)
	if err != nil || !strings.HasSuffix(r.URL.Path, "/statuses") {
		return response, err
	}
	return errorResponse(status.ErrUnavailable.Withf("the status may not be stored")), response.Body.Close()
}

func (d *delivery) injectFault(fault proxyFault, seconds string) {
	d.fault.Store(&fault)
	d.network.setDown(d.form == "NATS")
	time.AfterFunc(get(time.ParseDuration(seconds+"s")), func() {
		d.fault.Store(nil)
		d.network.setDown(false)
	})
}

// libraryLog has what the default logger has got since the first call.
var libraryLog = sync.OnceValue(func() *logtest.Log {
	output := new(logtest.Log)
	log.SetOutput(io.MultiWriter(output, log.Writer()))
	return output
})

func (d *delivery) hasLogged(text string) bool {
	for line := range strings.Lines(libraryLog().String()[d.logStart:]) {
		if strings.Contains(line, text) && strings.Contains(line, d.id(d.form)) {
			return true
		}
	}
	return false
}

func floodLines(first, last int) (lines []string) {
	for number := first; number <= last; number++ {
		lines = append(lines, fmt.Sprintf("%0999d\n", number))
	}
	return lines
}

func (d *delivery) connect(token string) *broadcaster.Publisher {
	opts := broadcaster.PublisherOptions{Timeout: 90 * time.Second}
	if d.row.Impatient {
		opts.Timeout = 500 * time.Millisecond
	} else if d.form == "NATS" && len(d.row.Before) > 0 && d.row.Before[0] == "disconnect" {
		opts.Timeout = 9 * time.Second // nats.go buffers the start, so only the lack of a reply shows the outage
	}
	if d.form == "NATS" {
		nc := d.server.dial(d.server.builtInKey("service"), nats.SetCustomDialer(&d.network), nats.MaxReconnects(-1), nats.ReconnectWait(20*time.Millisecond))
		return get(broadcaster.NewPublisher(nc, opts))
	}
	dial := func(_ context.Context, kind, address string) (net.Conn, error) { return d.network.Dial(kind, address) }
	opts.HTTPClient = &http.Client{Transport: proxyTransport{recordingTransport{&http.Transport{DialContext: dial}, d.sent}, &d.fault}}
	return get(broadcaster.ConnectWith(d.server.app.Endpoints().HTTP, token, opts))
}

func (d *delivery) options() (o broadcaster.JobOptions) {
	o.Timeout = get(time.ParseDuration(cmp.Or(d.row.Timeout, "0s")))
	if d.row.Exclusive {
		o.Exclusive = d.id(d.form)
	}
	if d.row.Marks {
		o.OnError = func(err error) string {
			if errors.Is(err, errBoom) {
				return "Out of paper."
			}
			return ""
		}
	}
	if d.row.Queue == "" {
		return o
	}
	o.Queue.EnqueuedAt = map[string]time.Time{"now": time.Now(), "earlier": time.Now().Add(-time.Minute)}[d.row.Enqueued]
	o.Queue.Retry = func(err error) broadcaster.Retry {
		return broadcaster.Retry{Follows: d.row.Queue == "retries", Postponed: errors.Is(err, errSnoozed), After: time.Minute}
	}
	o.Queue.Postpone = func(wait time.Duration) error {
		if wait < 2*time.Second || wait > 10*time.Second {
			d.Errorf("postponed by %v", wait)
		}
		return errPostponed
	}
	return o
}

func (d *delivery) run(token string) {
	publisher, opts, result := d.connect(token), d.options(), ""
	opts.Result = &result
	ctx, cancel := context.WithCancel(d.ctx)
	defer cancel()
	d.shutDown = cancel
	d.deadline = &deadlineContext{Context: ctx}
	d.logStart = len(libraryLog().String())
	opts.Outcome = new(broadcaster.Outcome)
	testkit.Must(d, errorOnly(d.work(d.row.Before)(ctx, nil)))
	var meanwhile sync.WaitGroup
	defer meanwhile.Wait()
	meanwhile.Go(func() {
		if d.row.Meanwhile != nil && testkit.Poll(func() bool { return d.hasLogged("waiting for the other worker") }) {
			get(d.work(d.row.Meanwhile)(ctx, nil))
		}
	})
	var raised, got any = "boom", nil
	func() {
		defer func() { got = cmp.Or(recover(), got) }()
		got = publisher.Job(d.deadline, d.conversation(), d.id(d.form), func(ctx context.Context, job *broadcaster.Job) (any, error) {
			result, err := d.work(d.row.Work)(ctx, job)
			raised = cmp.Or(err, errors.New("an error of the work"))
			return result, err
		}, opts)
	}()
	d.network.setDown(false)
	if err, _ := got.(error); errors.Is(err, status.ErrRunExclusive) {
		got = status.ErrRunExclusive
	}
	if want := map[string]any{"raises": raised, "postponed": errPostponed, "excluded": status.ErrRunExclusive}[d.row.Call]; got != want {
		d.Fatalf("the call gave %v, want %v", got, want)
	}
	if d.commits != d.row.Commits || d.row.Result != "" && result != d.row.Result {
		d.Errorf("%d commits and the result %q", d.commits, result)
	}
	if d.row.Outcome != "" && string(*opts.Outcome) != d.row.Outcome {
		d.Errorf("the outcome is %q", *opts.Outcome)
	}
	if d.row.Logs != "" && !d.hasLogged(d.row.Logs) {
		d.Errorf("the log lacks %q", d.row.Logs)
	}
	d.await(d.form, d.row.Run)
	d.await(d.form+".s.s", d.row.Inner)
	d.await(d.form+".s", d.row.Step)
}

// await waits until a run has the fields.
func (d *delivery) await(name string, want map[string]any) {
	var run status.Run
	var err error
	defer func() {
		if d.Failed() {
			d.Logf("%s is %s, with the error %v", name, get(json.Marshal(run)), err)
		}
	}()
	for field, value := range want {
		testkit.Eventually(d, fmt.Sprintf("%s of %s is %v", field, name, value), func() bool {
			run, err = d.GetRun(d.Context(), d.conversation(), d.id(name))
			text := fmt.Sprint(value)
			switch field {
			case "state":
				return text == string(run.State) || text == "missing" && apiclient.RunIsUnknown(err)
			case "error":
				return strings.Contains(string(run.Error), text) && (run.Error == nil) == (text == "") && run.Rev > 0
			case "user_error":
				return string(run.UserError) == strconv.Quote(text)
			case "keeps":
				return strings.HasPrefix(run.Parts[text], strings.Join(floodLines(1, 100), "")) &&
					strings.HasSuffix(run.Parts[text], strings.Join(floodLines(d.flooded-49, d.flooded), ""))
			case "notice":
				return strings.Contains(run.Parts[text], "[…")
			}
			return text == fmt.Sprint(map[string]any{
				"queued": run.Queued, "attempt": run.Attempt, "retries": run.Retries, "title": run.Title, "cancelable": run.Cancelable,
				"questions": len(run.Questions), "text": run.Parts["answer"], "retry_at": !run.RetryAt.IsZero(), "result": strings.Trim(string(run.Result), `"`),
			}[field])
		})
	}
}

func (d *delivery) work(actions []string) broadcaster.Work {
	return func(ctx context.Context, job *broadcaster.Job) (any, error) {
		for _, action := range actions {
			if err := d.act(ctx, job, action); err != nil {
				return nil, err
			}
		}
		return "ok", nil
	}
}

func (d *delivery) act(ctx context.Context, job *broadcaster.Job, action string) error {
	switch verb, argument, _ := strings.Cut(action, " "); verb {
	case "write":
		return errorOnly(fmt.Fprint(job.Part("answer"), argument))
	case "flood":
		var part string
		get(fmt.Sscan(argument, &part, &d.flooded))
		for _, line := range floodLines(1, d.flooded) {
			get(fmt.Fprint(job.Part(part), line))
		}
	case "stream":
		return errorOnly(job.Stream("answer", func(yield func(string, error) bool) {
			yield("a", nil)
			get(d.work(actionsIn(argument))(ctx, job))
		}))
	case "proxy":
		code, seconds, _ := strings.Cut(argument, " ")
		d.injectFault(func(*http.Request, http.RoundTripper) (*http.Response, error) {
			return &http.Response{StatusCode: get(strconv.Atoi(code)), Body: http.NoBody}, nil
		}, seconds)
	case "fill_disk":
		d.injectFault(rejectWrites, argument)
	case "lose_replies":
		d.injectFault(loseReplies, argument)
	case "notice_stop":
		<-ctx.Done()
	case "deadline":
		d.deadline.hasPassed.Store(true)
		return d.act(ctx, job, "shut_down")
	case "dotted_step":
		return job.Step(ctx, "s.s", d.work([]string{"forbidden"}))
	case "ask", "ask_of":
		question := broadcaster.Question{Text: "Go?"}
		for user := range strings.FieldsSeq(strings.ReplaceAll(argument, "owner", "ann")) {
			question.Approvers = append(question.Approvers, status.UserID(user))
		}
		answer, err := job.AskAndRelease(ctx, question)
		if err == nil && answer.Text() != "yes" {
			d.Errorf("the answer is %s", answer.Value)
		}
		return err
	case "commit":
		return job.Commit(ctx, func(ctx context.Context) error {
			d.commits++
			if argument == "" {
				return nil
			}
			return errorOnly(d.work(actionsIn(argument))(ctx, job))
		})
	case "get":
		return errorOnly(job.Get(ctx))
	case "ask_until":
		var other sync.WaitGroup
		defer other.Wait()
		other.Go(func() {
			d.await(d.form, map[string]any{"state": "waiting"})
			d.interfere(argument)
		})
		return errorOnly(job.Ask(ctx, broadcaster.Question{Text: "Go?"}))
	case "step":
		var result string
		err := job.Step(ctx, "s", d.work(actionsIn(argument)), broadcaster.JobOptions{Result: &result})
		if err == nil && result != "ok" {
			d.Errorf("the step returned %q", result)
		}
		return err
	case "ignore":
		_ = d.act(ctx, job, argument)
	case "shut_down":
		d.shutDown()
		fallthrough
	case "stop":
		<-ctx.Done()
		return ctx.Err()
	case "fail":
		return errBoom
	case "postpone":
		return errSnoozed
	case "panic":
		panic("boom")
	default:
		d.interfere(verb)
	}
	return nil
}

func actionsIn(list string) (actions []string) {
	for action := range strings.SplitSeq(list, ",") {
		actions = append(actions, strings.ReplaceAll(action, "+", ","))
	}
	return actions
}

// interfere does what others than the work do.
func (d *delivery) interfere(action string) {
	switch id := d.id(d.form); action {
	case "queue":
		get(d.QueueRun(d.ctx, d.conversation(), id, broadcaster.RunOptions{Title: "Queued"}))
	case "delete_run":
		get(d.server.operator.DeleteRun(d.ctx, d.conversation(), id))
	case "delete_conversation":
		get(d.server.operator.Delete(d.ctx, d.conversation()))
	case "create":
		d.createConversation()
	case "cancel":
		d.cancel(d.form)
	case "cancel_refused":
		d.wantError(errorOnly(d.CancelRun(d.ctx, d.conversation(), id, "ann")), status.ErrRunNotCancelable)
	case "answer":
		d.answerOpenQuestion(d.form)
	case "take":
		d.other = d.start(d.form, broadcaster.RunOptions{Attempt: status.NextAttempt})
	case "finish":
		exitOn(d.other.End(d.ctx, "ok", nil))
	case "cancel_step":
		d.cancel(d.form + ".s")
	case "take_label":
		d.start(d.form+".other", broadcaster.RunOptions{Exclusive: id})
	case "disconnect", "reconnect":
		d.network.setDown(action == "disconnect")
	case "time_out":
		d.network.setDown(true)
		d.await(d.form, map[string]any{"state": "timed_out"})
	default:
		d.Errorf("the work has reached the action %q", action)
	}
}

func (s scenario) answerOpenQuestion(name string) {
	testkit.Eventually(s, "a question is open", func() bool {
		run, _ := s.GetRun(s.ctx, s.conversation(), s.id(name))
		for id, q := range run.Questions {
			if q.State == status.QuestionOpen {
				get(s.AnswerRun(s.ctx, s.conversation(), run.ID, broadcaster.UserAnswer{User: "ann", Question: id, Value: "yes", AskedAt: q.AskedAt}))
				return true
			}
		}
		return false
	})
}
