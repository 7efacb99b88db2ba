// Package broadcaster is the Statuswire library for services written in Go. It publishes statuses
// and reports long-running work, which users follow live, cancel and answer in their browsers.
//
//	publisher, err := broadcaster.Connect("", "") // STATUSWIRE_URL and STATUSWIRE_TOKEN
//	if err != nil {
//		return err
//	}
//	return publisher.Job(ctx, "c1", "export-7", func(ctx context.Context, job *broadcaster.Job) (any, error) {
//		job.Progress("Pages", 1, 3)
//		return export(ctx) // ctx ends when a user cancels
//	}, broadcaster.JobOptions{Title: "Export"})
//
// # Connecting
//
// [Connect] returns a [Publisher] that uses HTTP and a key's token. [NewPublisher] uses a NATS
// connection instead, which is faster for many statuses. Create one Publisher and share it.
// A server in your own process has one already: see package app, or statuswiretest for tests.
//
// # Statuses and runs
//
// A status is one message to the users of a conversation: see [Publisher.Publish] and
// [Publisher.PublishBatch].
//
// A run is a piece of work with a state. [Publisher.Job] reports a function as one, and gives it
//   - text: [Job.Part] and [Job.Stream];
//   - progress and a log: [Job.Progress] and [Job.LogHandler];
//   - questions: [Job.Ask], and [Job.AskAndRelease] if the answer can take days;
//   - steps, which a retry skips once they are completed: [Job.Step];
//   - a point after which users cannot cancel it: [Job.Commit].
//
// For a job in a queue, call [Publisher.QueueRun] when you enqueue it, and pass a [Queue] in its
// worker. [Publisher.ConsumeJobs] is the whole worker for JetStream.
// [Publisher.StartRun] is for work that is not one function, or must fail if text is lost.
//
// # In a web application
//
// [Publisher.PutConversation] creates a conversation and decides who sees it. [TokenHandler] lets a
// user's browser log in, and [AnswerHandler] continues a job that has waited for an answer. They are
// built on [SignToken] and [VerifyWebhook].
//
// # Errors
//
// Calls retry temporary failures for PublisherOptions.Timeout, without storing anything twice. The
// server's rejections wrap a [status.Error]; compare them with errors.Is and the variables of
// package [status].
package broadcaster
