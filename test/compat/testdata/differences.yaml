# The released tests that fail with the current libraries and server; see suites_test.go.
#
# A failure belongs here only if the test uses a private interface, if it expects a wrong result, or if
# releases disagree and no behaviour serves both. Any other failure is a break: fix the code.
#
#   reason     why the tests fail
#   sometimes  true if they depend on timing, and may also pass
#   test       the release, the file, and the name of the test
#   with       a part of its output, so that the entry excuses no other failure

- reason: >
    Closing a Python client fails the runs of its open blocks. Release 0.4 left them running without
    a worker, and raised at the end of the block.
  tests:
    - test: 59c6670 python/tests/test_run.py test_closing_the_client_sends_the_text_and_leaves_the_run_open
      with: DID NOT RAISE

- reason: >
    `chatTransport` allows parallel answers, as in 0.3 and 0.5. Release 0.4 refused the second
    message. A back end gets that behaviour with `parallel: false`.
  tests:
    - test: 59c6670 test/node/client/turns.mjs chatTransport with a back end that was written before turns > a second message is refused, and a reload shows the first answer
      with: Cannot read properties of undefined (reading 'code')

- reason: >
    In a run that was started without `replace`, a field of that name is the worker's own data, as in
    0.3 and 0.5. Release 0.4 rejected such a delta.
  tests:
    - test: 59c6670 app/runs_input_test.go TestRunInputAsWorkersSendIt/deltas_as_models_cut_them
      with: want 400 with "stored":0

- reason: >
    Since 0.5, `exec` shows the question of a nested `ask` on standard error, which this test expects
    to be empty. Standard output and the exit code are unchanged.
  tests:
    - test: 59c6670 test/shell_ask_linux_test.go TestShellAskPrintsOnlyTheAnswer
      with: "stderr: statuswire: question q: Deploy? [yes, now/no]"

- reason: >
    A command that receives the SIGTERM of a cancel and exits with 0 is `cancelled`, as in 0.4.
    Release 0.5 reported `completed`, also for a command that had stopped early.
  tests:
    - test: 5a9b1c9 test/shell_cancel_linux_test.go TestShellExecReportsHowCancelledCommandEnded
      with: run finishes is cancelled, want completed

- reason: >
    Emptying a shared chat's messages removes its turns only if the back end passes `changes`, as in
    0.4. In 0.5, any member could remove the others' transcript.
  tests:
    - test: 5a9b1c9 test/node/client/turns.mjs a shared chat > an edit that has a new id replaces the message, without changes in the back end
      with: it shows zero,zero.,50,50.,5,5.

- reason: This test copies megabytes many times, which can exceed its time limit on a busy machine.
  sometimes: true
  tests:
    - test: 5a9b1c9 test/node/client/ag-ui.mjs turns > screenshots reach an agent whose state holds its messages, in every later turn
      with: timed out after 120000ms

- reason: A skipped step returns the bigint that it returned the first time. Release 0.6 raised an error instead.
  tests:
    - test: 118e086e test/node/client/job-call.mjs the job call > a result that cannot be stored is omitted, and a skipped step says so
      with: Missing expected rejection

- reason: >
    After a deploy has added a field without a default, or has made a model a dataclass, a skipped
    step returns an object, as in 0.7. Release 0.8 returned a dictionary, which broke the waiting job.
  tests:
    - test: '01cf7da5 python/tests/test_job_deploy.py test_a_class_that_no_longer_fits_gives_the_json_or_what_decode_makes_of_it[@dataclass\nclass Quote:]'
      with: "== [{'total': 1}]"
    - test: '01cf7da5 python/tests/test_job_deploy.py test_a_class_that_no_longer_fits_gives_the_json_or_what_decode_makes_of_it[class Quote(BaseModel):]'
      with: Quote has a new field 'currency'
    - test: '01cf7da5 python/tests/test_job_deploy.py test_another_kind_of_class_does_not_get_defaults_for_stored_values[class Quote(BaseModel):-@dataclass\nclass Quote:]'
      with: Quote(total=1)

- reason: >
    `require_end` warns that it cannot check a stream of strings, and still completes the job.
    Release 0.8 checked nothing in silence.
  tests:
    - test: 01cf7da5 python/tests/test_job_stream.py test_strings_and_own_items_need_no_ending[sync]
      with: require_end cannot check this stream
    - test: 01cf7da5 python/tests/test_job_stream.py test_strings_and_own_items_need_no_ending[async]
      with: require_end cannot check this stream
