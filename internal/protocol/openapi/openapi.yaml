openapi: 3.1.0
info:
  title: Statuswire
  version: "0.10.0"
  description: |
    Publish statuses, read them, and administer the server.

    Paths below `/v1/admin` are served on the admin listener (setting `admin_http`), and the
    others on the public listener. `x-roles` lists the key roles that may call an operation
    with the default `nats.conf`. Later versions may add fields to any reply.

    A list in a query may be comma-separated or repeated. In a request, the server counts
    `maxLength` in bytes of UTF-8.
  license: {name: Apache 2.0, identifier: Apache-2.0}
servers:
  - {url: .., description: "The listener that served this document, with any prefix of a proxy"}

# Give the default of a body's property in its description: openapi-typescript makes a property
# with `default` required. x-go-name separates names that oapi-codegen would spell alike.

# YAML fragments for this file. They are not served.
x-anchors:
  - &string {type: string}
  - &boolean {type: boolean}
  - &count {type: integer, minimum: 0}
  - &sequence {<<: *count, maximum: 9007199254740991}
  - &line {type: string, pattern: "^[^\\x00-\\x1f\\x7f-\\x9f\uFFFD]*$"}
  - &optionalRunID {type: string, maxLength: 256, pattern: "^((\\.{3}|\\.{0,2}[^.\\x00-\\x1f\\x7f-\\x9f\uFFFD])[^\\x00-\\x1f\\x7f-\\x9f\uFFFD]*)?$"}
  - &reason {<<: *line, maxLength: 123}
  - &search {type: string, maxLength: 256}
  - &tokenID {type: string, minLength: 1, maxLength: 256}
  - &subject {type: string, maxLength: 4096, pattern: '^[^\s\x00-\x1f\x7f-\xa0]+$'}
  - &eventID {type: string, pattern: '^(\d{1,19}(-[0-9a-z]{1,32}(-\d{1,19}(\.[a-z][a-z0-9_]{0,31}\.\d{1,19})*)?)?)?$'}
  - &runStates {type: string, pattern: "^(queued|running|waiting|completed|failed|cancelled|timed_out)(,(queued|running|waiting|completed|failed|cancelled|timed_out))*$"}
  - &keyName {type: string, pattern: "^[a-z][a-z0-9_-]{0,31}$", not: {enum: [operator, service, system, viewer, responder, issuer, xkey, token, server, statuswire, unknown]}}
  - &time {type: string, format: date-time}
  - &conversationID {$ref: "#/components/schemas/ConversationID"}
  - &userID {$ref: "#/components/schemas/UserID"}
  - &category {$ref: "#/components/schemas/Category"}
  - &categories {type: array, items: *category}
  - &users {type: array, items: *userID}
  - &epoch {type: string, description: Names the server's current start. Send it back with a sequence. A change is not a reset.}
  - &text {text/plain: {schema: *string}}
  - &error {application/json: {schema: {$ref: "#/components/schemas/ErrorReply"}}}
  - &retryAfter {Retry-After: {description: Seconds to wait before a retry., schema: *count}}
  - &commonErrors
    "400": {$ref: "#/components/responses/BadRequest"}
    "401": {$ref: "#/components/responses/Unauthorized"}
    "403": {$ref: "#/components/responses/Forbidden"}
    "429": {$ref: "#/components/responses/Limited"}
    "503": {$ref: "#/components/responses/Unavailable"}
  - &otherError {$ref: "#/components/responses/Error"}
  - &errors {<<: *commonErrors, default: *otherError}
  - &notFound {$ref: "#/components/responses/NotFound"}
  - &conflict {$ref: "#/components/responses/Conflict"}
  - &inConversation {name: conversation, in: path, required: true, schema: *conversationID}
  - &categoriesQuery {name: categories, in: query, explode: false, description: "Default: all.", schema: {<<: *categories, minItems: 1, maxItems: 64}}
  - &minPriority {name: min_priority, in: query, description: Omit statuses of a lower priority., schema: {$ref: "#/components/schemas/Priority"}}
  - &asUser {tags: [read], security: [{userToken: []}, {userCookie: []}]}
  - &open {tags: [server], security: []}
  - &asAdmin {tags: [admin], security: [{keyToken: []}]}
  - &asBackEnd {tags: [conversations], security: [{keyToken: []}], x-roles: [service]}
  - &forUser {<<: *line, type: [string, integer], minLength: 1, maxLength: 256, description: "Only from a key with `act_for_users`: the user in whose name it acts."}
  - &conversationTitle {type: string, description: For people. It is cut to 512 bytes.}
  - &strings {type: array, items: *string}
  - &counts {type: [object, "null"], additionalProperties: *count}
  - &action {type: string, enum: [subscribe, publish]}
  - &customCategories {<<: *categories, description: The custom categories.}
  - &newCategory {type: string, pattern: "^[a-z][a-z0-9_]{0,31}$", not: {enum: [engine, tool, workflow, progress, error, info]}}
  - &newCategories {<<: *customCategories, items: *newCategory, maxItems: 32, uniqueItems: true}
  - &newMembers {<<: *users, maxItems: 1000, uniqueItems: true}
  - &silent {<<: *strings, description: Nodes that did not reply. The result may be incomplete.}
  - &nextCursor {type: string, description: Present while there is more. Send it as `cursor`.}
  - &next {type: string, description: The same as `next_cursor`.}
  - &file {application/octet-stream: {}}
  - &cursor {name: cursor, in: query, description: The `next_cursor` of the previous page., schema: *string}
  - &limit {name: limit, in: query, description: The most items per page., schema: {type: integer, minimum: 1, maximum: 1000}}
  - &inID {name: id, in: path, required: true, schema: *conversationID}
  - &inUser {name: user, in: path, required: true, schema: *userID}
  - &inCategory {name: category, in: path, required: true, schema: *category}
  - &inName {name: name, in: path, required: true, schema: *string}
  - &inKey {<<: *inName, schema: {type: string, pattern: "^[a-z][a-z0-9_-]{0,31}$"}}
  - &runID {$ref: "#/components/schemas/RunID"}
  - &inRun {name: run, in: path, required: true, schema: *runID}
  - &inQuestion {name: question, in: path, required: true, schema: *runID}
  - &duration {type: string, pattern: '^(\d+(\.\d+)?[wd])*\d+(\.\d+)?([wd]|([nuµm]?s|m|h)(\d+(\.\d+)?([nuµm]?s|m|h))*)$', description: "A duration such as `1500ms`, `5m` or `7d`."}
  - &ofParent {name: parent, in: query, description: Only the steps of this run., schema: *runID}
  - &withSteps {name: steps, in: query, description: "`false` omits steps.", schema: {type: boolean, default: true}}
  - &deletedRun {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/DeletedRun"}}}}
  - &attempt {type: integer, minimum: 1, maximum: 2147483647, description: "The attempt that the start returned. Default: 1."}
  - &anyObject {type: object, additionalProperties: true}
  - &anyValue {type: [string, number, boolean, array, object], items: {}, additionalProperties: true}
  - &run {description: The run., content: {application/json: {schema: {$ref: "#/components/schemas/Run"}}}}
  - &socketResponses
    "101": {description: The WebSocket is open.}
    default: {description: "Refused. A WebSocket handshake gets the reason as text, any other request as JSON.", content: {<<: [*text, *error]}}

tags:
  - {name: publish, description: "For services, with a key's token."}
  - {name: read, description: "For users, with a JWT."}
  - {name: runs, description: "Services start and end runs; users cancel them and answer their questions."}
  - {name: conversations, description: "For service keys with `manage_conversations`, within their prefixes."}
  - {name: admin, description: "On the admin listener, with a key's token."}
  - {name: server, description: "Health, metrics and the built-in page."}

paths:
  /v1/conversations/{conversation}/statuses:
    post:
      operationId: publish
      summary: Publish statuses
      description: |
        Replies after the statuses are stored. An array is validated as a whole, so one invalid
        status stores nothing. NDJSON is published line by line as it arrives, up to the first
        invalid line. Any other content type is read as JSON.
      tags: [publish]
      security: [{keyToken: []}]
      x-roles: [service]
      parameters:
        - *inConversation
        - {name: Idempotency-Key, in: header, description: A retry with the same key and body stores nothing twice., schema: {type: string, minLength: 1, maxLength: 255}}
        - {name: traceparent, in: header, description: W3C trace context; passed on to subscribers., schema: *string}
        - {name: tracestate, in: header, description: W3C trace context; passed on to subscribers., schema: *string}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              oneOf:
                - $ref: "#/components/schemas/NewStatus"
                - {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/NewStatus"}}
          application/x-ndjson:
            schema: {type: string, description: One NewStatus per line.}
            x-itemSchema: {$ref: "#/components/schemas/NewStatus"}
      responses:
        <<: *errors
        "200": {description: Stored., content: {application/json: {schema: {$ref: "#/components/schemas/Published"}}}}
        "404": *notFound
        "408": {description: The body arrived too slowly., content: *error}
        "409": {description: "A status belongs to a run that has ended, or to another attempt.", content: *error}
        "413": {description: A status or the array is too large., content: *error}
        "415": {description: The body has a Content-Encoding., content: *error}

  /v1/statuses:
    post:
      operationId: publishBatch
      summary: Publish independent statuses to any conversations
      # Prefer is not listed as a parameter, because that would change the call in generated clients.
      description: |
        Each is stored or rejected as in a request of its own, in no particular order.

        With the header `Prefer: wait=0`, a status that needs a lookup is not stored, and its result has `alone`.
      tags: [publish]
      security: [{keyToken: []}]
      x-roles: [service]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: array
              maxItems: 256
              items:
                type: object
                required: [conversation, status]
                additionalProperties: false
                properties:
                  conversation: *conversationID
                  status: {$ref: "#/components/schemas/NewStatus"}
                  id: {type: string, description: "Deduplicates a status that has no `id`, without becoming one of its fields."}
      responses:
        <<: *errors
        "200": {description: The result of each status., content: {application/json: {schema: {$ref: "#/components/schemas/BatchResults"}}}}
        "408": {description: The body arrived too slowly., content: *error}
        "413": {description: The batch has more than 256 statuses or 1 MiB., content: *error}
        "415": {description: The body has a Content-Encoding., content: *error}

  /v1/conversations/{conversation}:
    get:
      operationId: getState
      summary: Get a conversation's categories, presence and last statuses
      description: A key with `manage_conversations` gets the stored conversation instead, as a ConversationReply.
      tags: [read, conversations]
      security: [{userToken: []}, {userCookie: []}, {keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation]
      responses:
        <<: *errors
        "200":
          description: The state for a user, or the conversation for a key.
          content: {application/json: {schema: {oneOf: [{$ref: "#/components/schemas/State"}, {$ref: "#/components/schemas/ConversationReply"}]}}}
        "404": *notFound
    put:
      <<: *asBackEnd
      operationId: putOwnConversation
      summary: Create or replace a conversation
      description: "Idempotent. A title, members and custom categories that the body omits are removed."
      parameters: [*inConversation]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ConversationSettings"}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/PutResult"}}}}
        "201": {description: Created., content: {application/json: {schema: {$ref: "#/components/schemas/PutResult"}}}}
        "409": *conflict
    delete:
      <<: *asBackEnd
      operationId: deleteOwnConversation
      summary: Delete a conversation with its statuses and runs
      parameters: [*inConversation]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Deleted"}}}}
        "404": *notFound

  /v1/conversations/{conversation}/members/{user}:
    put:
      <<: *asBackEnd
      operationId: addOwnMember
      summary: Add a member
      parameters: [*inConversation, *inUser]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "404": *notFound
    delete:
      <<: *asBackEnd
      operationId: removeOwnMember
      summary: Remove a member
      parameters: [*inConversation, *inUser]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "404": *notFound
        "409": *conflict

  /v1/conversations/{conversation}/links:
    post:
      <<: *asBackEnd
      operationId: createOwnLink
      summary: Make a read-only link to a run, or to the whole conversation
      parameters: [*inConversation]
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/NewLink"}}}}
      responses:
        <<: *errors
        "201": {description: Created., content: {application/json: {schema: {$ref: "#/components/schemas/Link"}}}}
        "404": *notFound
    delete:
      <<: *asBackEnd
      operationId: revokeAllOwnLinks
      summary: Revoke all read-only links of a conversation, which need not exist
      parameters: [*inConversation]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevokedLinks"}}}}

  /v1/conversations/{conversation}/revoke-link:
    post:
      <<: *asBackEnd
      operationId: revokeOwnLinkByURL
      summary: Revoke a read-only link by its URL
      parameters: [*inConversation]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/LinkReference"}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevokedLink"}}}}
        "404": *notFound

  /v1/conversations/{conversation}/links/{link}:
    delete:
      <<: *asBackEnd
      operationId: revokeOwnLink
      summary: Revoke a read-only link
      parameters: [*inConversation, {name: link, in: path, required: true, description: The link's id., schema: *string}]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevokedLink"}}}}
        "404": *notFound

  /v1/conversations/{conversation}/events:
    get:
      <<: *asUser
      operationId: streamEvents
      summary: Receive a conversation's statuses as server-sent events
      parameters:
        - *inConversation
        - {<<: *categoriesQuery, description: "Default: all. The server's limits allow 10 unless they are changed."}
        - *minPriority
        - {name: conflate_ms, in: query, description: Send only the newest status of each category per interval., schema: {<<: *count, maximum: 60000}}
        - {name: text, in: query, description: "Send each part of a run from its start, as `text` events in place of deltas.", schema: {type: string, enum: [live]}}
        - {name: runs, in: query, description: "With `text`, also send each run after a change, as a `run` event.", schema: {type: string, enum: [live]}}
        - {name: snapshot, in: query, description: Start with the last status of each category. Ignored when resuming., schema: *boolean}
        - {name: position, in: query, description: Start with a `position` event., schema: *boolean}
        - {name: Last-Event-ID, in: header, description: Resume after this event id. Takes precedence over the query., schema: *eventID}
        - {name: lastEventId, in: query, description: "The same, as polyfills send it.", schema: *eventID, x-go-name: PolyfillLastEventId}
        - {name: last_event_id, in: query, description: "The same, with the lowest precedence.", schema: *eventID}
        - &heartbeatQuery {name: heartbeat, in: query, description: Send `heartbeat` events (`StreamHeartbeat`) instead of comments., schema: *boolean}
      responses:
        <<: *errors
        "200":
          description: The events `status`, `position`, `heartbeat`, `truncated`, `deleted` and, last, `error`.
          content:
            text/event-stream:
              schema: *string
              x-itemSchema: {$ref: "#/components/schemas/EventData"}
        "404": *notFound

  /v1/conversations/{conversation}/history:
    get:
      <<: *asUser
      operationId: getHistory
      summary: Read a conversation's stored statuses
      parameters:
        - *inConversation
        - *categoriesQuery
        - *minPriority
        - {name: after, in: query, description: Only statuses after this sequence., schema: *sequence}
        - {name: before, in: query, description: "Only statuses before this sequence. With `last`, it pages backwards.", schema: {<<: *sequence, minimum: 1}}
        - {name: epoch, in: query, description: The epoch of `after` and `before`., schema: {type: string, minLength: 1, maxLength: 32}}
        - {name: since, in: query, description: Only statuses stored from this time on., schema: *time}
        - {name: max_age_ms, in: query, description: Only statuses stored within so many milliseconds., schema: {<<: *sequence, minimum: 1}}
        - {name: deltas, in: query, description: "`false` leaves out the deltas of runs.", schema: {type: boolean, default: true}}
        - {name: last, in: query, description: Only the newest of the selected statuses., schema: {type: integer, minimum: 1, maximum: 10000}}
        - {name: limit, in: query, description: "Statuses per response. Default: 1000, or all that `last` selects.", schema: {type: integer, minimum: 1, maximum: 10000}}
      responses:
        <<: *commonErrors
        # With `default`, oapi-codegen's client would parse the lines of a 200 as an error.
        4XX: *otherError
        5XX: *otherError
        "200":
          description: One line per status, oldest first, then a line with `end` or `error`.
          content:
            application/x-ndjson:
              schema: *string
              x-itemSchema: {$ref: "#/components/schemas/HistoryLine"}
        "404": *notFound
        "409": {description: The data was reset. Start over., content: *error}

  /v1/conversations/{conversation}/runs:
    get:
      operationId: listRuns
      summary: List a conversation's runs, newest first
      tags: [runs]
      security: [{keyToken: []}, {userToken: []}, {userCookie: []}]
      x-roles: [service]
      parameters:
        - *inConversation
        - {name: state, in: query, explode: false, description: "Default: all. The server also accepts `queued`, for the running runs that no worker holds.", schema: {type: array, minItems: 1, items: {$ref: "#/components/schemas/RunState"}}}
        - *ofParent
        - *withSteps
        - {name: exclusive, in: query, description: Only runs with this label., schema: *runID}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 100, default: 50}}
        - *cursor
      responses:
        <<: *errors
        "200": {description: A page of runs., content: {application/json: {schema: {$ref: "#/components/schemas/RunList"}}}}
        "404": *notFound

  /v1/conversations/{conversation}/runs/{run}:
    put:
      operationId: startRun
      summary: Start or queue a run
      description: |
        A higher `attempt` restarts a run that is open, `failed` or `timed_out`, unless a user has
        cancelled it. The start that claims an attempt applies its settings. Any other can only
        restrict `controllers`. The first start without `queued` takes a queued run as attempt 1.
      tags: [runs]
      security: [{keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation, *inRun]
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/NewRun"}}}}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict
    patch:
      operationId: updateRun
      summary: Pass the point of no return
      description: Of this request and a concurrent cancel, exactly one succeeds. It lasts for the attempt. After any error, do not commit the work.
      tags: [runs]
      security: [{keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation, *inRun]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [cancelable], additionalProperties: false, properties: {cancelable: {type: boolean, enum: [false]}, attempt: *attempt}}}}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict
    delete:
      <<: *asBackEnd
      operationId: deleteOwnRun
      summary: Stop and delete a run with its steps and statuses
      parameters: [*inConversation, *inRun]
      responses:
        <<: *errors
        "200": *deletedRun
        "404": *notFound
    get:
      operationId: getRun
      summary: Get a run with its whole text
      tags: [runs]
      security: [{keyToken: []}, {userToken: []}, {userCookie: []}]
      x-roles: [service]
      parameters:
        - *inConversation
        - *inRun
        - {name: parts, in: query, description: "`false` omits the text.", schema: {type: boolean, default: true}}
        - {name: tail, in: query, description: "Return only the end of long parts, up to 128 KiB together.", schema: *boolean}
        - {name: wait, in: query, description: "Services only: wait this long, at most 60s, for an event. Not a heartbeat.", schema: *duration}
        - {name: rev, in: query, description: "With `wait`: reply at once if the run has had events after this one.", schema: *sequence}
        - {name: cursor, in: query, description: "Returns the text in pages: send `first`, then each reply's `more`, and append the `parts`.", schema: *string}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound

  /v1/conversations/{conversation}/runs/{run}/heartbeat:
    post:
      operationId: sendHeartbeat
      summary: Keep a run from timing out
      description: Also succeeds if the run has ended. Read `state` and `cancel_requested`.
      tags: [runs]
      security: [{keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation, *inRun]
      requestBody: {content: {application/json: {schema: {type: object, additionalProperties: false, properties: {attempt: *attempt}}}}}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict

  /v1/conversations/{conversation}/runs/{run}/release:
    post:
      operationId: releaseRun
      summary: Leave a run, which is then queued again
      description: Its questions stay open. A run whose cancellation was requested ends instead.
      tags: [runs]
      security: [{keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation, *inRun]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                attempt: *attempt
                worker: {<<: *optionalRunID, description: "The token of the start. The reply is 409 if another worker has taken the run since."}
                keep_timeout: {type: boolean, description: "If the run has no `queue_timeout`, its `timeout` applies in the queue, instead of 24 hours."}
                error: {description: "Why this attempt failed: any JSON value, cut to 4 KiB. The queued run shows it until the next attempt. Users see it."}
                internal_error: {description: "The whole error, which users do not see: any JSON value, cut to 4 KiB."}
                retry_in: {<<: *duration, description: "When the next worker is expected. The queue timeout begins then. More than `30d` counts as `30d`."}
                resume: {type: boolean, description: "The next start with `job` acts as if it had `resume`."}
                with_parent: {type: boolean, description: "Only the parent's worker continues this step. It fails if the parent completes or fails first."}
                sent_bytes: {type: integer, minimum: 0, maximum: 9007199254740991, description: "As in endRun."}
              dependentRequired: {worker: [attempt]}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict

  /v1/conversations/{conversation}/runs/{run}/end:
    post:
      operationId: endRun
      summary: End a run
      description: Repeating the same end succeeds.
      tags: [runs]
      security: [{keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation, *inRun]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/RunEnd"}}}}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict

  /v1/conversations/{conversation}/runs/{run}/cancel:
    post:
      operationId: cancelRun
      summary: Cancel a run
      description: Closes its questions, and reaches its steps. If a worker holds the run, that worker ends it. With the cookie, the request needs an allowed `Origin`. A key needs `act_for_users`, and names the `user`.
      tags: [runs]
      security: [{userToken: []}, {userCookie: []}, {keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation, *inRun]
      requestBody: {content: {application/json: {schema: {type: object, additionalProperties: false, properties: {user: *forUser}}}}}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict

  /v1/conversations/{conversation}/runs/{run}/questions/{question}:
    put:
      operationId: askQuestion
      summary: Ask the run's users a question
      description: Repeating the same text, options, metadata and approvers succeeds.
      tags: [runs]
      security: [{keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation, *inRun, *inQuestion]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewQuestion"}}}}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict
    delete:
      operationId: withdrawQuestion
      summary: Withdraw a question
      description: The question becomes `closed`. The reply is 409 if it was answered first.
      tags: [runs]
      security: [{keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation, *inRun, *inQuestion, {name: attempt, in: query, schema: *attempt}]
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict

  /v1/conversations/{conversation}/runs/{run}/questions/{question}/answer:
    post:
      operationId: answerQuestion
      summary: Answer a question
      description: The first valid answer wins, and its user may repeat it. A user who is not among its `approvers` gets 403. With the cookie, the request needs an allowed `Origin`. A key needs `act_for_users`, and names the `user`.
      tags: [runs]
      security: [{userToken: []}, {userCookie: []}, {keyToken: []}]
      x-roles: [service]
      parameters: [*inConversation, *inRun, *inQuestion]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewAnswer"}}}}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict

  /v1/latest:
    get:
      <<: *asUser
      operationId: streamLatest
      summary: Receive the latest status of each of the user's conversations as server-sent events
      parameters:
        - *categoriesQuery
        - {name: follow, in: query, description: "`false` ends the response after `ready`.", schema: {type: boolean, default: true}}
        - *heartbeatQuery
      responses:
        <<: *errors
        "200":
          description: One `status` or `empty` event per conversation, then `ready`, then changes.
          content:
            text/event-stream:
              schema: *string
              x-itemSchema: {$ref: "#/components/schemas/LatestEvent"}
        "501": {description: The directory cannot list a user's conversations., content: *error}

  /ws:
    get:
      operationId: openSocket
      summary: Open a WebSocket that speaks the NATS protocol
      description: The user's JWT is sent in CONNECT or in a cookie.
      tags: [read]
      security: []
      responses: *socketResponses

  /socket/websocket:
    get:
      operationId: openPhoenixSocket
      summary: Open a WebSocket that speaks the Phoenix Channels protocol
      description: Served if `phoenix.enabled` is set. `phoenix.path` replaces `/socket`.
      tags: [read]
      security: [{phoenixToken: []}, {userCookie: []}]
      parameters:
        - {name: vsn, in: query, description: "The serializer's version, such as 2.0.0.", schema: *string}
        - {name: token, in: query, description: "The user's JWT, if `phoenix.query_token` is set.", schema: *string}
      responses: *socketResponses

  /socket/longpoll:
    get:
      operationId: refusePhoenixLongPoll
      summary: Tell a Phoenix client that long polling is not supported
      tags: [read]
      security: []
      responses:
        "404": {description: Use the WebSocket transport., content: *text}

  /v1/directory/changed:
    post:
      operationId: notifyDirectoryChange
      summary: Report that access has changed in an external HTTP directory
      description: Served only with an HTTP directory. An empty object means that anything may have changed.
      tags: [server]
      security: [{webhookSignature: []}]
      parameters:
        - {name: webhook-id, in: header, required: true, description: Unique per attempt., schema: *string}
        - {name: webhook-timestamp, in: header, required: true, description: Unix seconds., schema: *count}
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                conversation: {type: [string, integer, "null"]}
                user: {type: [string, integer, "null"]}
      responses:
        "204": {description: Accepted.}
        "400": {description: The change is malformed., content: *error}
        "401": {description: "The signature is missing, invalid or already used.", content: *error}
        "413": {description: "The body exceeds 4,096 bytes.", content: *error}
        "429": {description: Too many invalid signatures., headers: *retryAfter, content: *error}
        default: {$ref: "#/components/responses/Error"}

  /v1/openapi.json:
    get:
      <<: *open
      operationId: getOpenAPI
      summary: Get this document, on either listener
      responses:
        "200": {description: The document., content: {application/json: {schema: {type: object, additionalProperties: true}}}}
        "304": {description: It matches If-None-Match.}

  /healthz:
    get:
      <<: *open
      operationId: getHealth
      summary: Check that the process is alive
      responses:
        "200": {description: Alive., content: *text}
        "503": {description: The process should be restarted., content: *text}

  /readyz:
    get:
      <<: *open
      operationId: getReadiness
      summary: Check that the node can serve clients
      responses:
        "200": {description: Ready., content: *text}
        "503": {description: Not ready; the text says why., content: *text}

  /metrics:
    get:
      <<: *open
      operationId: getMetrics
      summary: Get the Prometheus metrics
      description: Served on the listener that the `metrics` setting names.
      responses:
        "200": {description: The metrics., content: *text}
        "404": {description: This listener does not serve metrics., content: *error}

  /demo.json:
    get:
      <<: *open
      operationId: getDemoTokens
      summary: Get tokens for the demo users
      description: Served only with `--demo`, and only to the server's own machine.
      responses:
        "200":
          description: The demo users.
          content:
            application/json:
              schema:
                type: object
                required: [users, data]
                properties:
                  data: {type: string, description: The data directory.}
                  console: {type: string, description: "The console's address, if it is served."}
                  operator_token_file: {type: string, description: The path of the token for the console.}
                  users:
                    type: array
                    items:
                      type: object
                      required: [user, token, conversations]
                      properties: {user: *userID, token: *string, conversations: {type: array, items: *conversationID}}
        default: {description: "The demo is off, or the request is not local.", content: *error}

  /:
    get:
      <<: *open
      operationId: getPage
      summary: Get the built-in page, or open a WebSocket as at /ws
      responses:
        <<: *socketResponses
        "200": {description: The page., content: {text/html: {schema: *string}}}
        "304": {description: It matches If-None-Match.}

  /statuswire.js:
    get:
      <<: *open
      operationId: getScript
      summary: Get the script of the run element, also while the server is starting
      responses:
        "200": {description: The script., content: {text/javascript: {schema: *string}}}
        "304": {description: It matches If-None-Match.}

  /v1/admin/whoami:
    get:
      <<: *asAdmin
      operationId: whoami
      summary: Get the name and role of the calling key
      x-roles: [operator, viewer, manager]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Caller"}}}}

  /v1/admin/overview:
    get:
      <<: *asAdmin
      operationId: getOverview
      summary: Get all nodes' readiness, counters and streams
      x-roles: [operator, viewer]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Overview"}}}}

  /v1/admin/traffic:
    get:
      <<: *asAdmin
      operationId: getTraffic
      summary: Get the traffic of all nodes in the last 15 minutes
      x-roles: [operator, viewer]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Traffic"}}}}

  /v1/admin/failures:
    get:
      <<: *asAdmin
      operationId: listFailures
      summary: List recent rejected publishes and failed webhooks, newest first
      x-roles: [operator, viewer]
      parameters:
        - {name: conversation, in: query, description: "Only those of this conversation.", schema: *conversationID}
        - {name: key, in: query, description: "Only the publishes of this key.", schema: *string}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Failures"}}}}

  /v1/admin/conversations:
    get:
      <<: *asAdmin
      operationId: listConversations
      summary: List conversations
      x-roles: [operator, viewer, manager]
      parameters:
        - {name: owner, in: query, description: "Only those of this owner.", schema: *userID}
        - {name: member, in: query, description: "Only those that this user owns or is a member of.", schema: *userID}
        - {name: q, in: query, description: "Part of the id, the title, the owner or a member, in any letter case.", schema: *search}
        - {name: activity, in: query, description: "True adds `last_activity`. Not for managers.", schema: *boolean}
        - *limit
        - *cursor
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationPage"}}}}
    post:
      <<: *asAdmin
      operationId: createConversation
      summary: Create a conversation that does not exist yet
      x-roles: [operator, manager]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewConversation"}}}}
      responses:
        <<: *errors
        "201": {description: Created., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "409": *conflict

  /v1/admin/conversations/{id}:
    get:
      <<: *asAdmin
      operationId: getConversation
      summary: Get a conversation and its subscribers
      x-roles: [operator, viewer, manager]
      parameters: [*inID]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "404": *notFound
    put:
      <<: *asAdmin
      operationId: putConversation
      summary: Create or replace a conversation
      description: "Idempotent. A title, members and custom categories that the body omits are removed."
      x-roles: [operator, manager]
      parameters: [*inID]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ConversationSettings"}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/PutResult"}}}}
        "201": {description: Created., content: {application/json: {schema: {$ref: "#/components/schemas/PutResult"}}}}
        "409": *conflict
    delete:
      <<: *asAdmin
      operationId: deleteConversation
      summary: Delete a conversation and its statuses
      x-roles: [operator, manager]
      parameters: [*inID]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Deleted"}}}}
        "404": *notFound

  /v1/admin/conversations/{id}/history:
    get:
      <<: *asAdmin
      operationId: listStatuses
      summary: List a conversation's stored statuses
      x-roles: [operator, viewer]
      parameters:
        - *inID
        - *categoriesQuery
        - {name: since, in: query, description: "Only statuses stored from this time on.", schema: *time}
        - &untilQuery {name: until, in: query, description: "Only what was stored up to this time.", schema: *time}
        - &orderQuery {name: order, in: query, schema: {type: string, enum: [oldest, newest], default: oldest}}
        - &afterSeqQuery {name: after, in: query, description: "Only what follows this sequence. To follow new entries, repeat the request with `up_to_seq` of the last reply. Not with `order=newest`.", schema: *sequence}
        - {name: epoch, in: query, description: "The epoch of `after`.", schema: *epoch}
        - {name: min_priority, in: query, description: "Only statuses of at least this priority.", schema: {$ref: "#/components/schemas/Priority"}}
        - {name: run, in: query, description: "Only statuses of this run.", schema: *string}
        - {name: q, in: query, description: "Part of the text, in any letter case.", schema: *string}
        - {name: last, in: query, description: "Only the newest of the selected statuses. Not with `order=newest`, `until`, `run` or `q`.", schema: {type: integer, minimum: 1, maximum: 10000}}
        - *limit
        - *cursor
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/StatusPage"}}}}
        "404": *notFound
        "409": *conflict

  /v1/admin/conversations/{id}/statuses:
    post:
      <<: *asAdmin
      operationId: publishTestStatus
      summary: Publish one status as an operator
      x-roles: [operator]
      parameters:
        - *inID
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewStatus"}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/TestPublished"}}}}
        "404": *notFound
        "409": *conflict

  /v1/admin/conversations/{id}/presence:
    get:
      <<: *asAdmin
      operationId: listPresence
      summary: List the users who are present
      x-roles: [operator, viewer]
      parameters:
        - *inID
        - *limit
        - *cursor
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/PresencePage"}}}}
        "404": *notFound

  /v1/admin/conversations/{id}/runs:
    get:
      <<: *asAdmin
      operationId: inspectRuns
      summary: List a conversation's runs, newest first
      x-roles: [operator, viewer]
      parameters:
        - *inID
        - {name: state, in: query, description: "Only runs in these comma-separated states.", schema: *runStates}
        - *ofParent
        - *withSteps
        - &nestedSteps {name: nested, in: query, description: "`true` omits a step if the request also selects its parent.", schema: *boolean}
        - {name: oldest_first, in: query, description: "With `parent`, `true` lists the steps in the order of their creation.", schema: *boolean}
        - &runSearch {name: q, in: query, description: "Part of the run's id, title or conversation, in any letter case.", schema: *search}
        - &silentRuns {name: silent, in: query, description: "`true` selects runs whose worker has sent nothing for over half of their timeout.", schema: *boolean}
        - &endedWithin {name: ended_within, in: query, description: Only runs that ended at most this long ago., schema: *duration}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 100, default: 50}}
        - *cursor
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RunPage"}}}}
        "404": *notFound

  /v1/admin/conversations/{id}/runs/{run}:
    get:
      <<: *asAdmin
      operationId: inspectRun
      summary: Get a run with its text and questions
      x-roles: [operator, viewer]
      parameters:
        - *inID
        - {name: run, in: path, required: true, schema: *runID}
        - {name: parts, in: query, description: "False omits the text.", schema: *boolean}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Run"}}}}
        "404": *notFound
    delete:
      <<: *asAdmin
      operationId: deleteRun
      summary: Stop and delete a run with its steps and statuses
      x-roles: [operator, manager]
      parameters: [*inID, *inRun]
      responses:
        <<: *errors
        "200": *deletedRun
        "404": *notFound

  /v1/admin/conversations/{id}/runs/{run}/end:
    post:
      <<: *asAdmin
      operationId: terminateRun
      summary: End a run, whatever its attempt
      x-roles: [operator]
      parameters: [*inID, *inRun]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                state: {type: string, enum: [cancelled, failed], description: "Default: cancelled. A retry can restart a failed run."}
                reason: {type: string, description: "The run's error, which its users can see."}
      responses:
        <<: *errors
        "200": *run
        "404": *notFound
        "409": *conflict

  /v1/admin/runs:
    get:
      <<: *asAdmin
      operationId: inspectAllRuns
      summary: List the runs of all conversations, newest first
      x-roles: [operator, viewer]
      parameters:
        - {name: state, in: query, description: "Only runs in these comma-separated states.", schema: *runStates}
        - *ofParent
        - *withSteps
        - *nestedSteps
        - *runSearch
        - *silentRuns
        - *endedWithin
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 100, default: 50}}
        - *cursor
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RunPage"}}}}

  /v1/admin/runs/counts:
    get:
      <<: *asAdmin
      operationId: countRuns
      summary: Count the runs and steps of all conversations
      x-roles: [operator, viewer]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RunCounts"}}}}

  /v1/admin/conversations/{id}/members:
    get:
      <<: *asAdmin
      operationId: listMembers
      summary: Get the owner and the members
      x-roles: [operator, viewer, manager]
      parameters: [*inID]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Members"}}}}
        "404": *notFound
    post:
      <<: *asAdmin
      operationId: addMembers
      summary: Add members atomically
      x-roles: [operator, manager]
      parameters: [*inID]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewMembers"}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "404": *notFound

  /v1/admin/conversations/{id}/members/{user}:
    put:
      <<: *asAdmin
      operationId: addMember
      summary: Add a member
      x-roles: [operator, manager]
      parameters: [*inID, *inUser]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "404": *notFound
    delete:
      <<: *asAdmin
      operationId: removeMember
      summary: Remove a member
      x-roles: [operator, manager]
      parameters: [*inID, *inUser]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "404": *notFound
        "409": *conflict

  /v1/admin/conversations/{id}/links:
    post:
      <<: *asAdmin
      operationId: createLink
      summary: Make a read-only link to a run, or to the whole conversation
      x-roles: [operator, manager]
      parameters: [*inID]
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/NewLink"}}}}
      responses:
        <<: *errors
        "201": {description: Created., content: {application/json: {schema: {$ref: "#/components/schemas/Link"}}}}
        "404": *notFound
    delete:
      <<: *asAdmin
      operationId: revokeAllLinks
      summary: Revoke all read-only links of a conversation, which need not exist
      x-roles: [operator, manager]
      parameters: [*inID]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevokedLinks"}}}}

  /v1/admin/conversations/{id}/revoke-link:
    post:
      <<: *asAdmin
      operationId: revokeLinkByURL
      summary: Revoke a read-only link by its URL
      x-roles: [operator, manager]
      parameters: [*inID]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/LinkReference"}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevokedLink"}}}}
        "404": *notFound

  /v1/admin/conversations/{id}/links/{link}:
    delete:
      <<: *asAdmin
      operationId: revokeLink
      summary: Revoke a read-only link
      x-roles: [operator, manager]
      parameters: [*inID, {name: link, in: path, required: true, description: The link's id., schema: *string}]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevokedLink"}}}}
        "404": *notFound

  /v1/admin/conversations/{id}/categories:
    get:
      <<: *asAdmin
      operationId: listCategories
      summary: List the default and custom categories
      x-roles: [operator, viewer, manager]
      parameters: [*inID]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Categories"}}}}
        "404": *notFound
    post:
      <<: *asAdmin
      operationId: addCategories
      summary: Add custom categories atomically
      x-roles: [operator, manager]
      parameters: [*inID]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewCategories"}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "404": *notFound

  /v1/admin/conversations/{id}/categories/{category}:
    put:
      <<: *asAdmin
      operationId: addCategory
      summary: Add a custom category
      x-roles: [operator, manager]
      parameters: [*inID, *inCategory]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "404": *notFound
    delete:
      <<: *asAdmin
      operationId: retireCategory
      summary: Stop accepting statuses in a custom category
      x-roles: [operator, manager]
      parameters: [*inID, *inCategory]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ConversationReply"}}}}
        "404": *notFound

  /v1/admin/imports:
    post:
      <<: *asAdmin
      operationId: importConversations
      summary: Create or update conversations from an import file
      description: "CSV, JSON lines or a JSON array. The format is detected from the content."
      x-roles: [operator, manager]
      requestBody: {required: true, content: {text/csv: {schema: *string}, application/x-ndjson: {schema: *string}, application/json: {schema: {type: array, items: {$ref: "#/components/schemas/Conversation"}}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/ImportResult"}}}}

  /v1/admin/sessions:
    get:
      <<: *asAdmin
      operationId: listSessions
      summary: List client connections
      x-roles: [operator, viewer]
      parameters:
        - {name: user, in: query, description: "Only those of this user.", schema: *userID}
        - {name: q, in: query, description: "Part of the user id, in any letter case.", schema: *search}
        - {name: conversation, in: query, description: "Only those with a subscription in this conversation.", schema: *conversationID}
        - *limit
        - *cursor
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/SessionPage"}}}}

  /v1/admin/users:
    get:
      <<: *asAdmin
      operationId: listBlockedUsers
      summary: List blocked users
      x-roles: [operator, viewer]
      parameters: [*limit, *cursor]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevocationPage"}}}}

  /v1/admin/users/{user}:
    get:
      <<: *asAdmin
      operationId: getUser
      summary: Get a user's block and revoked tokens
      x-roles: [operator, viewer]
      parameters:
        - *inUser
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/User"}}}}

  /v1/admin/users/{user}/sessions:
    delete:
      <<: *asAdmin
      operationId: kickUser
      summary: Close a user's connections
      x-roles: [operator]
      parameters:
        - *inUser
        - {name: reason, in: query, description: "Shown to the user.", schema: *reason}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Kicked"}}}}

  /v1/admin/users/{user}/block:
    put:
      <<: *asAdmin
      operationId: blockUser
      summary: Close a user's connections and reject further logins
      x-roles: [operator]
      parameters: [*inUser]
      requestBody:
        content:
          application/json:
            schema:
              type: object
              properties:
                reason: {<<: *reason, description: For operators and the audit log.}
                message: {<<: *reason, description: Shown to the user.}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevocationReply"}}}}
    delete:
      <<: *asAdmin
      operationId: unblockUser
      summary: Unblock a user
      x-roles: [operator]
      parameters: [*inUser]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Undone"}}}}

  /v1/admin/revocations:
    get:
      <<: *asAdmin
      operationId: listRevocations
      summary: List revocations
      x-roles: [operator, viewer]
      parameters: [*limit, *cursor]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevocationPage"}}}}
    post:
      <<: *asAdmin
      operationId: revokeTokens
      summary: Revoke one token, or a user's tokens
      x-roles: [operator]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewRevocation"}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/RevocationReply"}}}}

  /v1/admin/revocations/users/{user}:
    delete:
      <<: *asAdmin
      operationId: restoreUserTokens
      summary: Undo the revocation of a user's tokens
      x-roles: [operator]
      parameters: [*inUser]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Undone"}}}}

  /v1/admin/revocations/tokens/{jti}:
    delete:
      <<: *asAdmin
      operationId: restoreToken
      summary: Undo the revocation of one token
      x-roles: [operator]
      parameters:
        - {name: jti, in: path, required: true, schema: *tokenID}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Undone"}}}}

  /v1/admin/keys:
    get:
      <<: *asAdmin
      operationId: listKeys
      summary: List keys
      x-roles: [operator, viewer]
      parameters: [*limit, *cursor]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/KeyPage"}}}}
    post:
      <<: *asAdmin
      operationId: createKey
      summary: Create a key
      x-roles: [operator]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/NewKey"}}}}
      responses:
        <<: *errors
        "201": {description: Created., content: {application/json: {schema: {$ref: "#/components/schemas/KeyReply"}}}}
        "409": *conflict

  /v1/admin/keys/{name}:
    delete:
      <<: *asAdmin
      operationId: revokeKey
      summary: Revoke a key permanently
      x-roles: [operator]
      parameters: [*inKey]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/KeyReply"}}}}
        "404": *notFound

  /v1/admin/keys/{name}/rotate:
    post:
      <<: *asAdmin
      operationId: rotateKey
      summary: Replace a key's token
      x-roles: [operator]
      parameters: [*inKey]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/KeyReply"}}}}
        "404": *notFound

  /v1/admin/nodes:
    get:
      <<: *asAdmin
      operationId: listNodes
      summary: List nodes
      x-roles: [operator, viewer]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Nodes"}}}}

  /v1/admin/nodes/{name}:
    delete:
      <<: *asAdmin
      operationId: removeNode
      summary: Remove a permanently lost node from the cluster
      x-roles: [operator]
      parameters: [*inName]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {type: object, required: [name], properties: {name: *string}}}}}
        "404": *notFound
        "409": *conflict

  /v1/admin/why:
    get:
      <<: *asAdmin
      operationId: explainAccess
      summary: Explain an access decision
      x-roles: [operator, viewer]
      parameters:
        - {name: user, in: query, required: true, schema: *userID}
        - {name: subject, in: query, required: true, schema: *subject}
        - {name: queue, in: query, description: "The queue group of a subscription.", schema: *subject}
        - {name: action, in: query, description: "Default: publish for edge and gateway subjects, otherwise subscribe.", schema: *action}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Explanation"}}}}
    post:
      <<: *asAdmin
      operationId: explainToken
      summary: Explain an access decision, or why a user's token is rejected
      x-roles: [operator, viewer]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Question"}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Explanation"}}}}

  /v1/admin/diagnosis:
    get:
      <<: *asAdmin
      operationId: diagnose
      summary: Explain whether a user receives a conversation's statuses
      x-roles: [operator, viewer]
      parameters:
        - {name: user, in: query, required: true, schema: *userID}
        - {name: conversation, in: query, required: true, schema: *conversationID}
        - {name: category, in: query, description: "Default: all.", schema: *category}
        - {name: claim, in: query, description: "With the directory kind token, the conversations of the user's token, such as `[c1 alice-*]`.", schema: {type: string, pattern: "^\\[[A-Za-z0-9_* -]*\\]$"}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/Diagnosis"}}}}

  /v1/admin/audit/kinds:
    get:
      <<: *asAdmin
      operationId: listAuditKinds
      summary: List the kinds of audit records
      x-roles: [operator, viewer]
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/AuditKinds"}}}}

  /v1/admin/audit:
    get:
      <<: *asAdmin
      operationId: listAuditRecords
      summary: List audit records
      x-roles: [operator, viewer]
      parameters:
        - {name: stream, in: query, description: "Default: the log that has `kind`, or admin.", schema: {type: string, enum: [admin, security]}}
        - {name: kind, in: query, description: "Only records of this kind, which listAuditKinds must list.", schema: *string}
        - {name: since, in: query, description: "Only records from this time on.", schema: *time}
        - *untilQuery
        - *orderQuery
        - *afterSeqQuery
        - {name: user, in: query, description: "Only records about this user.", schema: *string}
        - {name: conversation, in: query, description: "Only records about this conversation.", schema: *string}
        - {name: actor, in: query, description: "Only actions of the key with this name.", schema: *string}
        - *limit
        - *cursor
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {$ref: "#/components/schemas/AuditPage"}}}}

  /v1/admin/backup:
    get:
      <<: *asAdmin
      operationId: backup
      summary: Download a backup
      description: "A failure after the response has begun aborts the connection."
      x-roles: [operator]
      responses:
        <<: *errors
        "200": {description: Success., content: *file}
        "409": *conflict

  /v1/admin/restore:
    post:
      <<: *asAdmin
      operationId: restore
      summary: Restore a backup
      x-roles: [operator]
      parameters:
        - {name: replace, in: query, description: "Overwrite existing data.", schema: *boolean}
        - {name: keep_runs_open, in: query, description: "Keep open runs open instead of ending them as failed. Only for a planned move, with the workers stopped before the backup.", schema: *boolean}
        - {name: bring_back, in: query, description: "Undo a removal since the backup: `conversation:ID`, `member:ID:USER`, `category:ID:NAME` or `run:ID:RUN`. Repeat the parameter for each.", schema: {type: array, items: *string}}
        - {name: allow_old, in: query, description: "Restore a backup that is older than `retention.removals`, although forgotten removals are undone.", schema: *boolean}
      requestBody: {required: true, content: *file}
      responses:
        <<: *errors
        "200":
          description: Success.
          content:
            application/json:
              schema:
                type: object
                required: [restored]
                properties:
                  restored: *boolean
                  still_removed:
                    description: What the backup has and the restore has left out, because the server had removed it.
                    type: object
                    required: [conversations, runs, members, owners, categories]
                    properties: {conversations: *count, runs: *count, members: *count, owners: *count, categories: *count}
        "411": {description: Content-Length is required., content: *error}
        "409": *conflict

  /v1/admin/rpc/{operation}:
    post:
      <<: *asAdmin
      operationId: callOperation
      summary: Send a request of the NATS admin service unchanged
      description: "The CLI uses this with --server. The roles depend on the operation, such as conversation.list."
      x-roles: [operator, viewer, manager]
      parameters:
        - {name: operation, in: path, required: true, schema: *string}
      requestBody: {content: {application/json: {schema: {type: object, additionalProperties: true}}}}
      responses:
        <<: *errors
        "200": {description: Success., content: {application/json: {schema: {type: object, additionalProperties: true}}}}
        "404": *notFound
        "409": *conflict

webhooks:
  runEvent:
    post:
      operationId: receiveRunEvent
      summary: An event of a run
      description: Sent to each receiver of the setting `webhooks`, at least once and in any order. Signed according to Standard Webhooks.
      tags: [runs]
      security: [{webhookSignature: []}]
      parameters:
        - {name: webhook-id, in: header, required: true, description: The same each time that the event is sent., schema: *string}
        - {name: webhook-timestamp, in: header, required: true, description: "The time of this request, in Unix seconds.", schema: *count}
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/WebhookEvent"}}}}
      responses:
        2XX: {description: Accepted.}
        default: {description: The event is sent again for a day., headers: *retryAfter}

components:
  securitySchemes:
    keyToken: {type: http, scheme: bearer, description: "A key's token, which starts with `swk_`: DIR/keys/service.token, DIR/keys/operator.token, or one from `statuswire key create --bearer`."}
    userToken: {type: http, scheme: bearer, bearerFormat: JWT, description: A user's JWT.}
    userCookie: {type: apiKey, in: cookie, name: statuswire, description: A user's JWT. The `cookie` setting enables the cookie and sets its name.}
    phoenixToken: {type: apiKey, in: header, name: Sec-WebSocket-Protocol, description: "A user's JWT, as the `authToken` option of phoenix.js sends it."}
    webhookSignature: {type: apiKey, in: header, name: webhook-signature, description: A Standard Webhooks signature with the secret of the directory or of the receiver.}

  responses:
    BadRequest: {description: The request is invalid., content: *error}
    Unauthorized: {description: "The token is missing, invalid, expired or revoked.", content: *error}
    Forbidden: {description: The token or the page's origin does not allow this., content: *error}
    NotFound: {description: "It does not exist, or the user has no access to it.", content: *error}
    Conflict: {description: The request conflicts with the current state., content: *error}
    Limited: {description: A limit was reached. Retry later., headers: *retryAfter, content: *error}
    Unavailable: {description: A temporary failure. Retry later., headers: *retryAfter, content: *error}
    Error: {description: Another error., content: *error, x-go-name: OtherError}

  schemas:
    ConversationID: {type: string, pattern: "^[A-Za-z0-9_-]{1,128}$"}
    UserID: {<<: *line, minLength: 1, maxLength: 256, description: At most 256 bytes without control characters.}
    Category: {type: string, pattern: "^[a-z][a-z0-9_]{0,31}$", description: "engine, tool, workflow, progress, error, info, or a custom category of the conversation."}
    Priority: {type: string, enum: [low, normal, high, urgent]}

    Error:
      type: object
      required: [code, err_code, description]
      properties:
        code: {type: integer, description: "The class of the error, as an HTTP status."}
        err_code: {type: integer, description: Identifies the error.}
        description: {type: string, description: For people. The wording may change.}
        reason: {type: string, description: Identifies the cause by name.}
        retry_after: {<<: *count, description: Seconds to wait before a retry.}
        run_storage_full: {type: boolean, description: "With `unavailable`: the storage for runs is full, and the write was not applied."}
        index: {<<: *count, description: "Publishing an array: the invalid status, counted from 0."}
        line: {<<: *count, description: "Publishing NDJSON: the line that failed, counted from 1."}
        stored: {<<: *count, description: "Publishing: how many statuses were stored before the error."}
    ErrorReply:
      type: object
      required: [error]
      properties:
        error: {$ref: "#/components/schemas/Error"}
        alone: {type: boolean, description: "In a batch with `Prefer: wait=0`: publish this status in a request of its own."}

    NewStatus:
      type: object
      description: At most 65,536 bytes. Other fields reach subscribers unchanged.
      required: [category, text]
      additionalProperties: true
      if: {required: [run, append]}
      else: {properties: {text: {minLength: 1}}}
      properties: &statusFields
        category: *category
        text: {type: string, description: Empty only in a delta.}
        metadata: {type: object, additionalProperties: true}
        timestamp: {<<: *time, description: "Default: the arrival time."}
        priority: {$ref: "#/components/schemas/Priority"}
        id: {type: string, minLength: 1, maxLength: 128, pattern: "^[ -~]+$", description: "Within two minutes, a status with the same id and category is stored once."}
        run: {description: "If it is the id of a started run, the status belongs to that run."}
        append: {description: "In a status of a run: the part to which `text` is appended."}
        replace: {description: "In a delta: `true` replaces the part, if the run was started with `replace`."}
        attempt: {description: "In a status of a run: the attempt that the start returned."}
    Status:
      type: object
      required: [category, text, timestamp]
      additionalProperties: true
      properties: *statusFields
    Published:
      type: object
      required: [seq, epoch, duplicate]
      properties:
        seq: {<<: *count, description: The stream sequence of the last status.}
        epoch: *epoch
        duplicate: {type: boolean, description: An earlier request had already stored all of it.}
        stored: {<<: *count, description: "For an array or NDJSON: how many statuses are stored, including duplicates."}
        duplicates: {<<: *count, description: "For an array or NDJSON: how many an earlier request had stored."}
        joined: {type: boolean, description: "Present, as false, if a delta names a run that does not exist. It is stored as an ordinary status."}
        cancel_requested: {type: boolean, description: "Present, as true, if a status belongs to a run that a user has cancelled."}
        flush_ms: {<<: *count, description: "For a library's delta, while the server is busy: for how long to merge text."}
    BatchResults:
      type: object
      required: [results]
      properties:
        results:
          type: array
          description: In the order of the request.
          items: {oneOf: [{$ref: "#/components/schemas/Published"}, {$ref: "#/components/schemas/ErrorReply"}]}
    StoredStatus:
      type: object
      required: [seq, subject, status]
      properties:
        seq: *count
        subject: *string
        time: {<<: *time, description: When it was stored. Only in a history.}
        status: {$ref: "#/components/schemas/Status"}

    State:
      type: object
      required: [conversation, categories, limits, presence, epoch, snapshot]
      properties:
        conversation: *conversationID
        categories: *categories
        limits:
          type: object
          required: [categories, changes_per_minute, subscriptions, payload_bytes]
          properties: {categories: *count, categories_per_conversation: *count, changes_per_minute: *count, subscriptions: *count, payload_bytes: *count}
        presence:
          type: array
          items:
            type: object
            required: [user, connections, since]
            properties: {user: *userID, connections: *count, since: *time}
        presence_truncated: *boolean
        epoch: *epoch
        deleted: {<<: *count, description: "An earlier deletion of the conversation removed its statuses up to this sequence."}
        snapshot:
          type: object
          description: The last status of each category.
          required: [up_to_seq, statuses]
          properties:
            up_to_seq: *count
            statuses: {type: array, items: {$ref: "#/components/schemas/StoredStatus"}}
            truncated: *boolean
            left_out:
              type: array
              description: Statuses that did not fit. Read them from the history.
              items: {type: object, required: [category, seq], properties: {category: *category, seq: *count}}
    HistoryLine:
      oneOf:
        - $ref: "#/components/schemas/StoredStatus"
        - $ref: "#/components/schemas/ErrorReply"
        - type: object
          required: [end]
          properties:
            end:
              type: object
              required: [count, next_after, epoch, more]
              properties:
                count: *count
                next_after: {<<: *count, description: Send it as `after` to continue.}
                epoch: *epoch
                more: *boolean
                older: {type: boolean, description: "`last` left out older statuses, which may have expired. Send the first status's `seq` as `before` to get them."}
                truncated: {<<: *count, description: "Requested statuses are no longer stored; this is the first available sequence."}
                deleted: {<<: *count, description: "The conversation was deleted, with its statuses up to this sequence."}
    EventData:
      description: The data of a server-sent event of a conversation.
      anyOf:
        - $ref: "#/components/schemas/Status"
        - $ref: "#/components/schemas/ErrorReply"
        - {title: truncated, type: object, required: [first_seq], properties: {first_seq: *count}}
        - {title: position, type: object, maxProperties: 0}
        - {title: deleted, type: object, required: [up_to_seq], properties: {up_to_seq: *count}}
    StreamHeartbeat:
      description: The data of a `heartbeat` event. It is sent only on request, so `EventData` and `LatestEvent` omit it.
      type: object
      required: [type, interval_ms]
      properties:
        type: {type: string, pattern: "^heartbeat$"}
        interval_ms: {<<: *count, description: The longest time until the server sends the next one.}
    LatestEvent:
      description: The data of a server-sent event of the latest feed.
      oneOf:
        - type: object
          required: [type, conversation, seq, subject, status]
          properties:
            type: {type: string, enum: [status]}
            conversation: *conversationID
            seq: *count
            subject: *string
            status: {$ref: "#/components/schemas/Status"}
            title: *string
            preview: &preview {type: string, description: One readable line about the conversation.}
            runs: &openRuns
              type: array
              description: "Up to 20 open runs, the waiting ones first."
              items:
                type: object
                required: [id, state, title, can_control]
                properties:
                  id: *runID
                  state: {type: string, enum: [running, waiting]}
                  title: *string
                  can_control: *boolean
                  queued: *boolean
                  waiting_step: {<<: *optionalRunID, description: The step that has the newest open question.}
                  can_answer: {type: boolean, description: "Whether this user may answer the newest open question, if `can_control` does not decide that."}
        - type: object
          required: [type, conversation]
          properties: {type: {type: string, enum: [empty, changed, removed]}, conversation: *conversationID, title: *string, preview: *preview, runs: *openRuns}
        - type: object
          required: [type, truncated, limit]
          properties: {type: {type: string, enum: [ready]}, conversation: {type: "null"}, truncated: *boolean, limit: *count}
        - $ref: "#/components/schemas/ErrorReply"

    RunID: {<<: *optionalRunID, minLength: 1, description: "At most 256 bytes, without control characters. Not `.` or `..`."}
    RunState: {type: string, enum: [running, waiting, completed, failed, cancelled, timed_out]}
    NewRun:
      type: object
      dependentRequired: {worker: [attempt], if_newest: [exclusive]}
      if: {required: [attempt]}
      else: {properties: {resume: {const: false}}}
      additionalProperties: false
      properties:
        title: {type: string, description: Cut to 512 bytes.}
        timeout: {<<: *duration, description: "The longest silence, from `100ms` to `7d`. Default: `5m`."}
        cancelable: {type: boolean, description: "Default: true."}
        controllers: {<<: *users, maxItems: 100, description: "Who may cancel and answer. Default: all who see the conversation."}
        metadata: {<<: *anyObject, description: At most 1 KiB.}
        attempt: {<<: *attempt, type: [integer, string], pattern: '^(next|[1-9]\d{0,8})$', description: "A number from 1, or `next`. Default: 1."}
        resume: {type: boolean, description: "Keep the text, questions and answers of earlier attempts."}
        worker: {<<: *optionalRunID, description: "A random token. Another worker that starts the same attempt gets 409."}
        exclusive: {<<: *optionalRunID, description: "A label. The reply is 409 while another run with it is open in the conversation."}
        if_newest: {<<: *optionalRunID, description: "The id of the run that must be the newest with that label, or empty for none."}
        if_exists: {type: boolean, description: Reply with 404 instead of creating the run.}
        replace: {type: boolean, description: Allow deltas that replace their part.}
        queued: {type: boolean, description: "No worker holds the run yet. Not together with `attempt`, `resume` or `worker`."}
        queue_timeout: {<<: *duration, description: "The longest wait for a worker, from `100ms` to `30d`. Default: `24h`."}
        parent: {<<: *optionalRunID, description: "Makes the run a step of this run, which must exist and must not be a step."}
        job:
          type: boolean
          description: >-
            Follow the rules for jobs. Needs `worker`, and `"attempt":"next"` for a new delivery. The reply is 409 (`run_held`)
            with `retry_after` while another worker is alive. After a timeout, the attempt can still end or release the run,
            or reopen it by repeating the start with its number.
    RunEnd:
      type: object
      required: [state]
      additionalProperties: false
      properties:
        state: {type: string, enum: [completed, failed, cancelled]}
        error: {<<: *anyValue, description: Users see it. Cut to 4 KiB.}
        internal_error: {<<: *anyValue, description: "The whole error, which users do not see. Cut to 4 KiB."}
        attempt: *attempt
        result: {<<: *anyValue, description: At most 32 KiB.}
        typed_result: {<<: *anyValue, description: "The result of a completed run, in a form that keeps its types. At most 128 KiB."}
        sent_bytes: {type: integer, minimum: 0, maximum: 9007199254740991, description: "The sum of the UTF-8 lengths of `text` in all deltas of this attempt. If fewer bytes have arrived, the run fails instead of completing."}
    NewQuestion:
      type: object
      required: [text]
      additionalProperties: false
      properties:
        text: {type: string, minLength: 1, description: Cut to 4 KiB.}
        options: {<<: *strings, maxItems: 32, description: "The valid answers. Default: any."}
        timeout: {<<: *duration, description: "When the question expires, from `100ms` to `30d`. Default: `24h`."}
        attempt: *attempt
        metadata: {<<: *anyObject, description: At most 16 KiB together with the options.}
        approvers: {<<: *users, maxItems: 100, description: "Who may answer, in place of the run's controllers."}
        needs_worker: {type: boolean, description: The run still times out without heartbeats while the question is open.}
    NewAnswer:
      type: object
      required: [value]
      additionalProperties: false
      properties:
        value: {<<: *anyValue, description: "One of the options, if there are any. At most 4 KiB."}
        attempt: {<<: *attempt, description: The run's attempt when the user saw the question.}
        asked_at: {<<: *time, description: "The `asked_at` of the question that the user saw. The reply is 409 if another question has its id now."}
        user: *forUser
    RunQuestion:
      type: object
      required: [text, state, asked_at, expires_at]
      properties:
        text: *string
        options: *strings
        metadata: *anyObject
        state: {type: string, enum: [open, answered, expired, closed]}
        asked_at: *time
        expires_at: *time
        answer: {type: object, required: [user, value, at], properties: {user: *userID, value: *anyValue, at: *time}}
        attempt: {<<: *attempt, description: "In which it was asked, if not the first."}
        approvers: *users
        can_answer: {type: boolean, description: "Shown to users if there are approvers: whether they are one."}
        needs_worker: *boolean
    StepCounts:
      type: object
      description: "The steps of a run by state. `running` does not include `queued`."
      required: [queued, running, waiting, completed, failed, cancelled, timed_out]
      properties: {queued: *count, running: *count, waiting: *count, completed: *count, failed: *count, cancelled: *count, timed_out: *count}
    DeletedRun:
      type: object
      required: [id, conversation, deleted_steps]
      properties: {id: *runID, conversation: *conversationID, deleted_steps: *count}
    Run:
      type: object
      required: [id, conversation, state, title, rev, timeout, cancelable, cancel_requested, started_at]
      properties:
        id: *runID
        conversation: *conversationID
        state: {$ref: "#/components/schemas/RunState"}
        title: *string
        rev: {<<: *count, description: Grows with each event.}
        attempt: {<<: *attempt, description: The current attempt.}
        exclusive: *runID
        replace: *boolean
        resumed: {type: boolean, description: "Present if the attempt was started with `resume`. False if there was no run to resume."}
        kept_until: {<<: *time, description: "Shown to a read-only link: the run does not expire before this time."}
        last_heartbeat: {<<: *time, description: "Shown to operators: the worker's last write or heartbeat since the last restart or election."}
        timeout: *duration
        queued: {type: boolean, description: The run is open and no worker holds it.}
        queue_timeout: *duration
        parent: *runID
        children: {$ref: "#/components/schemas/StepCounts"}
        job: {type: boolean, description: "The attempt was started with `job`."}
        retries: {<<: *count, description: "For a job: how many attempts followed a failure. Absent for none."}
        failed_attempts:
          type: array
          description: The last five failures that a retry has followed, the oldest first. Lists omit it.
          items:
            type: object
            required: [number, state, at]
            properties:
              number: {<<: *count, description: "The attempt as users see it: for a job `retries` plus one, and otherwise `attempt`."}
              state: {type: string, enum: [failed, timed_out]}
              error: *anyValue
              user_error: {<<: *anyValue, description: As in the run.}
              at: *time
        taken_at: {<<: *time, description: When the first worker took a run that was created as queued.}
        retry_at: {<<: *time, description: When the queued run expects its next worker.}
        no_return_attempt: {<<: *attempt, description: The last attempt that passed the point of no return.}
        cancelable: *boolean
        cancel_requested: *boolean
        cancelled_by: *userID
        controllers: {<<: *users, description: Shown to services.}
        can_control: {type: boolean, description: "Shown to users: whether they may cancel, and answer questions without approvers."}
        metadata: *anyObject
        started_at: *time
        ended_at: *time
        error: {<<: *anyValue, description: "Services and operators get the worker's `internal_error` here, if it sent one."}
        user_error: {<<: *anyValue, description: "What users see instead, if `error` is an internal error."}
        result: *anyValue
        typed_result: {<<: *anyValue, description: Sent only to services.}
        questions: {type: object, additionalProperties: {$ref: "#/components/schemas/RunQuestion"}, description: "Lists omit them, but operators get the oldest open one, shortened."}
        parts: {type: object, additionalProperties: *string, description: "Only from getRun: the text of each part."}
        progress: {$ref: "#/components/schemas/Status"}
        up_to_seq: {<<: *count, description: "Only from getRun: subscribe after this sequence to follow the run."}
        epoch: *epoch
        more: {type: string, description: "Only from getRun with `cursor`: the cursor of the remaining text, if any."}
        omitted: {type: object, additionalProperties: *count, description: "Only from getRun with `tail`: for each part that is cut, the bytes before it."}
        part_order: {type: array, items: {type: string}, description: "Only from getRun with `tail`: the parts in the order in which they were first written."}
        part_categories: {type: object, additionalProperties: {type: array, items: {type: string}}, description: "Only from getRun with `tail`: the categories of each part, including the parts that a new attempt has emptied."}
    RunList:
      type: object
      required: [runs]
      properties:
        runs: {type: array, description: "Without questions, parts, error and result.", items: {$ref: "#/components/schemas/Run"}}
        next_cursor: *nextCursor
        next: *next

    Role: {type: string, enum: [operator, viewer, manager, service, responder]}
    Caller:
      type: object
      required: [name, role, max_payload]
      properties:
        name: *string
        role: {$ref: "#/components/schemas/Role"}
        max_payload: {<<: *count, description: "The largest JSON body, in bytes."}
        directory: {type: string, description: "The setting `directory.kind`, such as kv or token. Only kv stores conversations and members."}
    WebhookEvent:
      type: object
      required: [type, timestamp, data]
      properties:
        type: {type: string, description: "`run.` and one of started, restarted, asked, answered, question_expired, cancel_requested and ended. Later versions may add types."}
        timestamp: *time
        data:
          type: object
          required: [conversation, run, attempt, rev, state]
          properties:
            conversation: *conversationID
            run: *runID
            attempt: {type: integer, minimum: 1}
            rev: {<<: *count, description: Orders the events of a run.}
            state: {$ref: "#/components/schemas/RunState"}
            question: *runID
            user: *userID
            error: {<<: *anyValue, description: "In `run.ended`: the whole error, as a service reads it. Do not show it to users."}

    Conversation:
      type: object
      required: [id]
      properties:
        id: *conversationID
        title: *conversationTitle
        owner: *userID
        members: *users
        categories: *customCategories
        created: *time
        last_activity: {<<: *time, description: "Only from listConversations with `activity`: when the newest retained status was stored."}
    NewConversation:
      type: object
      required: [id, owner]
      additionalProperties: false
      properties: {id: *conversationID, title: *conversationTitle, owner: *userID, members: *newMembers, categories: *newCategories}
    ConversationSettings:
      type: object
      required: [owner]
      properties: {title: *conversationTitle, owner: *userID, members: *newMembers, categories: *newCategories}
    ConversationReply:
      type: object
      required: [conversation]
      properties:
        conversation: {$ref: "#/components/schemas/Conversation"}
        subscribers:
          type: object
          required: [connections, users, categories]
          properties: {connections: *count, users: *count, categories: *counts}
        last_deleted: {<<: *time, description: "When a conversation with this id was last deleted, if ever."}
        silent: *silent
        warnings: *strings
    PutResult:
      type: object
      required: [conversation, result]
      properties:
        conversation: {$ref: "#/components/schemas/Conversation"}
        result: {type: string, enum: [created, updated, unchanged]}
        warnings: *strings
    ConversationPage:
      type: object
      required: [conversations]
      properties:
        conversations: {type: array, items: {$ref: "#/components/schemas/Conversation"}}
        activity_partial: {type: boolean, description: "The stream could not be read, so `last_activity` may be missing."}
        next_cursor: *nextCursor
    Deleted:
      type: object
      required: [id, purged]
      properties: {id: *conversationID, purged: {<<: *count, description: How many statuses were deleted.}}
    Members:
      type: object
      required: [members]
      properties: {owner: *userID, members: *users}
    NewMembers:
      type: object
      minProperties: 1
      properties: {members: {<<: *newMembers, minItems: 1}, member: *userID}
    Categories:
      type: object
      required: [categories]
      properties: {categories: *categories}
    NewCategories:
      type: object
      minProperties: 1
      properties: {categories: {<<: *categories, minItems: 1, maxItems: 32}, category: *category}
    StatusPage:
      type: object
      required: [statuses, epoch]
      properties:
        statuses:
          type: array
          items:
            type: object
            required: [seq, time, category, status]
            properties: {seq: *count, time: *time, category: *category, status: {$ref: "#/components/schemas/Status"}}
        epoch: *epoch
        up_to_seq: {<<: *count, description: "Send it as `after` to get newer entries. Absent from later pages of `order=newest`."}
        truncated: {<<: *count, description: "Requested statuses are no longer stored; this is the first available sequence."}
        next_cursor: *nextCursor
    TestPublished:
      type: object
      required: [seq]
      properties: {seq: *count, duplicate: *boolean, joined: *boolean}
    NewLink:
      type: object
      properties:
        run: {<<: *optionalRunID, description: "The run that the link shows and keeps, with its steps. Without it, the link shows the whole conversation."}
        expires_in: {<<: *duration, description: "At most `90d`. Default: `7d`."}
    Link:
      type: object
      required: [link, conversation, expires_at, token, path]
      properties:
        link: {type: string, description: The id with which to revoke it. It is no secret.}
        conversation: *string
        expires_at: *time
        token: {type: string, description: The secret. It works wherever a user's token does.}
        path: {type: string, description: "The page, with the secret in the fragment. Put the server's public address before it."}
        run: {type: string, description: Set if the link shows only this run and its steps.}
        categories: {type: array, items: *string, description: Set if the link shows only these categories because its key has no others.}
        kept_until: {<<: *time, description: Set if a run that the link opens or lists may be deleted before the link expires.}
        warnings: {type: array, items: *string, description: What the person who shares the link should know.}
    LinkReference:
      type: object
      required: [link]
      properties:
        link: {type: string, description: "The link's URL, token or id."}
    RevokedLinks:
      type: object
      required: [id, revoked]
      properties:
        id: *string
        revoked: {<<: *count, description: Links from release 0.6 are revoked but not counted.}
    RevokedLink:
      type: object
      required: [id, link]
      properties: {id: *string, link: *string}
    PresencePage:
      type: object
      required: [members, total]
      properties:
        members: {type: array, items: {type: object, required: [user, connections, since], properties: {user: *userID, connections: *count, since: *time}}}
        total: *count
        silent: *silent
        next_cursor: *nextCursor
    RunCounts:
      type: object
      required: [open, queued, waiting, silent, failed]
      properties:
        open: {<<: *count, description: "Queued, running or waiting."}
        queued: *count
        waiting: *count
        silent: {<<: *count, description: The worker has sent nothing for over half of the run's timeout.}
        failed: {<<: *count, description: "Failed or timed out within the last 24 hours, and not restarted."}
    RunPage:
      type: object
      required: [runs]
      properties:
        runs: {type: array, description: "A run's `error` is its message, as a shortened string.", items: {$ref: "#/components/schemas/Run"}}
        next_cursor: *nextCursor
        next: *next
    ImportResult:
      type: object
      required: [lines, created, updated, unchanged, failed]
      properties:
        lines: *count
        created: *count
        updated: *count
        unchanged: *count
        failed: *count
        errors:
          type: array
          items: {type: object, required: [line, error], properties: {line: *count, error: {$ref: "#/components/schemas/Error"}}}
        warnings: *strings

    Session:
      type: object
      required: [id, user, address, conversations, subscriptions, delivered, queue_bytes, subscription_changes]
      properties:
        id: {type: string, description: "`n1/5` is session 5 on node n1."}
        transport: {type: string, enum: [websocket, sse, phoenix]}
        subscribed: {type: boolean, description: "Only in a diagnosis: it has a matching subscription."}
        user: *userID
        address: *string
        connected_at: *time
        name: *string
        lang: *string
        version: *string
        expires: *time
        conversations: {type: [array, "null"], items: *conversationID}
        subscriptions:
          type: [array, "null"]
          items: {type: object, required: [subject, delivered], properties: {subject: *string, queue: *string, delivered: *count}}
        delivered: *count
        queue_bytes: *count
        rtt_ms: {type: number}
        subscription_changes: *count
    SessionPage:
      type: object
      required: [sessions]
      properties:
        sessions: {type: array, items: {$ref: "#/components/schemas/Session"}}
        silent: *silent
        next_cursor: *nextCursor
    Kicked:
      type: object
      required: [user, kicked]
      properties: {user: *userID, kicked: *count, silent: *silent}
    NewRevocation:
      type: object
      description: Give either `user` or `jti`.
      if: {required: [user]}
      then: {not: {required: [jti]}}
      else: {required: [jti]}
      dependentRequired: {before: [user]}
      properties:
        user: *userID
        jti: *tokenID
        before: {<<: *time, description: "With `user`: revoke the tokens issued before this time. Default: now."}
        until: {<<: *time, description: "When the revocation ends: in the future, after `before`, and within ten years. Default: in one year."}
    Revocation:
      type: object
      description: A blocked user, a user's revoked tokens (`before`) or one revoked token (`jti`).
      required: [by, created]
      properties: {user: *userID, jti: *string, before: *time, reason: *string, message: *string, by: *string, created: *time, until: *time}
    User:
      type: object
      required: [user]
      properties: {user: *userID, block: {$ref: "#/components/schemas/Revocation"}, tokens_revoked_before: *time}
    RevocationReply:
      type: object
      required: [revocation]
      properties: {revocation: {$ref: "#/components/schemas/Revocation"}}
    RevocationPage:
      type: object
      required: [revocations]
      properties:
        revocations: {type: array, items: {$ref: "#/components/schemas/Revocation"}}
        next_cursor: *nextCursor
    Undone:
      type: object
      required: [was]
      properties: {was: {type: boolean, description: False if there was nothing to undo.}}

    NewKey:
      type: object
      required: [name, role]
      if: {properties: {role: {const: service}}}
      else: {properties: {categories: {maxItems: 0}, conversations: {maxItems: 0}, act_for_users: {const: false}, manage_conversations: {const: false}}}
      properties: &keyFields
        name: *keyName
        role: {$ref: "#/components/schemas/Role"}
        categories: {<<: *categories, maxItems: 64, uniqueItems: true, description: Limits a service key to these categories.}
        conversations: {type: array, items: *conversationID, maxItems: 64, uniqueItems: true, description: Limits a service key to conversation ids with these prefixes. They must not overlap.}
        act_for_users: {type: boolean, description: Lets a service key answer and cancel in the name of a user. Any `categories` must include workflow.}
        manage_conversations: {type: boolean, description: Lets a service key with a bearer token manage its conversations on the public listener.}
        public: {type: string, pattern: "^U[A-Z2-7]{55}$", description: "A public nkey. Without one, the key has a bearer token."}
    Key:
      type: object
      required: [name, role]
      properties:
        <<: *keyFields
        name: *string
        public: *string
        role: {type: string, description: "A Role, or the role of a built-in key."}
        bearer: {type: boolean, description: The key has a bearer token.}
        built_in: *boolean
        created: *time
    KeyReply:
      type: object
      required: [key]
      properties:
        key: {$ref: "#/components/schemas/Key"}
        token: {type: string, description: The new bearer token. It is shown only once.}
    KeyPage:
      type: object
      required: [keys]
      properties:
        keys: {type: array, items: {$ref: "#/components/schemas/Key"}}
        next_cursor: *nextCursor

    Nodes:
      type: object
      required: [nodes]
      properties:
        nodes: &nodeList
          type: array
          items:
            type: object
            required: [node, since, browsers]
            properties:
              node: *string
              version: *string
              address: *string
              since: {<<: *time, description: When the process started.}
              role: *string
              not_ready: {type: string, description: Why the node is not ready.}
              browsers: {<<: *count, description: Open client connections.}
              silent_since: {<<: *time, description: When an unreachable node last replied.}
              external_nats:
                type: object
                description: The node's connection to the external NATS, if it has that setting.
                required: [state]
                properties:
                  state: {type: string, description: "`active`, `standby`, `refused` or `disconnected`. One node at a time is active."}
                  server: {type: string, description: The address that the node is connected to.}
                  error: {type: string, description: "Why it is disconnected or refused, or a recent failure."}
              counters:
                type: object
                description: Only in an overview, for a node that replied. Totals since the process started.
                required: [statuses, rejected, deliveries, refusals, latency, latency_seconds]
                properties:
                  statuses: {<<: *count, description: Statuses published through this node and accepted.}
                  rejected: *count
                  deliveries: *count
                  refusals: {<<: *counts, description: "Rejected client operations, by reason."}
                  latency: {type: array, items: *count, description: "Deliveries per bucket of `latency_bounds`, not cumulative, and then those above all bounds."}
                  latency_seconds: {type: number, description: Their sum.}
    Traffic:
      type: object
      required: [latency_bounds, samples]
      properties:
        latency_bounds: {type: array, items: {type: number}, description: In seconds.}
        samples:
          type: array
          description: One for every 5 seconds, oldest first. Rates are per second.
          items:
            type: object
            required: [time, connections, published, delivered, refused, rejected]
            properties:
              time: *time
              connections: *count
              published: {type: number}
              delivered: {type: number}
              refused: {type: number, description: Refusals of clients.}
              rejected: {type: number, description: Rejected statuses.}
              latency: {type: array, items: *count, description: "Deliveries up to each of `latency_bounds`, and above the last."}
        silent: *silent
    Failure:
      type: object
      required: [operation, reason, count, first, last]
      properties:
        key: {type: string, description: "The publisher's key, if it is known."}
        receiver: {type: string, description: The webhook receiver's name.}
        transport: {type: string, description: "`http` or `nats`."}
        operation: {type: string, description: "`publish`, a run operation such as `run.start`, or a webhook's event type."}
        code: {type: integer, description: "The `err_code` of a rejection, or the HTTP status of a receiver."}
        conversation: *conversationID
        other_conversations: {type: boolean, description: This adds up the conversations that no longer have their own entry.}
        reason: {type: string, description: Of the last failure.}
        count: *count
        first: *time
        last: *time
    Failures:
      type: object
      required: [publishes, webhooks, receivers]
      properties:
        publishes: {type: array, items: {$ref: "#/components/schemas/Failure"}}
        webhooks: {type: array, items: {$ref: "#/components/schemas/Failure"}}
        receivers:
          type: array
          items:
            type: object
            required: [name, backlog, dropped]
            properties: {name: *string, backlog: *count, dropped: *count, last_delivered: *time}
        more: {type: boolean, description: Older entries were left out.}
        silent: *silent
    Overview:
      type: object
      required: [time, node, ready, latency_bounds, nodes, streams]
      properties:
        time: *time
        node: {type: string, description: The node that replies.}
        ready: {type: boolean, description: Every node has replied and is ready.}
        latency_bounds: {type: array, items: {type: number}, description: In seconds.}
        nodes: *nodeList
        meta_leader: *string
        streams:
          type: array
          items:
            type: object
            description: A limit of 0 means none. Leaders and replicas appear only in a cluster.
            required: [name, messages, bytes, max_bytes, max_age_seconds, max_per_subject]
            properties:
              name: *string
              leader: *string
              replicas: {type: array, items: {type: object, required: [node, current], properties: {node: *string, current: *boolean}}}
              messages: *count
              bytes: *count
              oldest: *time
              max_bytes: *count
              max_age_seconds: {type: number}
              max_per_subject: *count
        silent: *silent
    Question:
      type: object
      description: Give either `user` and `subject`, or `token`.
      if: {required: [token]}
      then: {maxProperties: 1}
      else: {required: [user, subject]}
      properties: {user: *userID, token: {type: string, minLength: 1}, subject: *subject, queue: *subject, action: *action, claim: {type: array, maxItems: 1000, items: {type: string, pattern: "^([A-Za-z0-9_-]{1,128}\\*?|\\*)$"}}}
    Explanation:
      type: object
      required: [user, subject, steps, allowed]
      properties:
        user: *string
        subject: *string
        queue: *string
        action: *action
        claim: {<<: *strings, description: "With the directory kind token, the conversations of the token in question."}
        allowed: *boolean
        needs_token: {type: boolean, description: "There is no decision, because only a token gives access and none is known."}
        answer: {type: string, description: The error that a client would get.}
        steps: &steps
          type: array
          items: {type: object, required: [step, found, from], properties: {step: *string, found: *string, from: *string, node: *string}}
        sessions:
          type: array
          description: The decision for each open connection of the user.
          items: {type: object, required: [id, allowed], properties: {id: *string, allowed: *boolean, answer: *string}}
        silent: *silent
    Diagnosis:
      type: object
      required: [user, conversation, finding, summary, access, sessions, limits, refusals]
      properties:
        user: *userID
        conversation: *conversationID
        finding: {type: string, enum: [blocked, refused, not_connected, not_subscribed, backlog, subscribed]}
        summary: {type: string, description: For people. The wording may change.}
        causes:
          type: array
          description: Why the user may not be subscribed, most certain first.
          items: &cause
            type: object
            required: [code, problem, fix]
            properties:
              code: *string
              problem: *string
              fix: *string
              unattributed: {type: boolean, description: The refused client may have been anybody's.}
              last_seen: *time
        access: {$ref: "#/components/schemas/Explanation"}
        delivery:
          type: object
          description: The way of the statuses from the publisher to the user's subscriptions.
          required: [steps, causes]
          properties:
            steps: *steps
            causes: {type: array, description: Why no status may arrive even for a subscriber., items: *cause}
        block: {$ref: "#/components/schemas/Revocation"}
        tokens_revoked_before: *time
        sessions: {type: array, maxItems: 100, items: {$ref: "#/components/schemas/Session"}}
        limits: *steps
        refusals: {type: array, maxItems: 20, description: "Of the last 24 hours, newest first.", items: {$ref: "#/components/schemas/AuditRecord"}}
        unattributed_refusals: {type: array, maxItems: 20, description: "Refused logins whose user is unknown: the newest of each kind.", items: {$ref: "#/components/schemas/AuditRecord"}}
        refusals_partial: {type: boolean, description: The audit log could not be searched completely.}
        silent: *silent
    AuditKinds:
      type: object
      required: [admin, security]
      properties: {admin: *strings, security: *strings}
    AuditRecord:
      type: object
      required: [seq, time, kind, count]
      properties:
        seq: *count
        time: *time
        until: *time
        kind: *string
        count: {<<: *count, description: How many events the record stands for.}
        user: *string
        address: *string
        addresses: *count
        conversation: *string
        subject: *string
        limit: *string
        origin: *string
        reason: *string
        code: *count
        session: *count
        actor: *string
        dry_run: *boolean
        of: *counts
        node: *string
    AuditPage:
      type: object
      required: [records]
      properties:
        records: {type: array, items: {$ref: "#/components/schemas/AuditRecord"}}
        up_to_seq: {<<: *count, description: "Send it as `after` to get newer entries. Absent from later pages of `order=newest`."}
        next_cursor: *nextCursor
