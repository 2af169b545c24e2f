openapi: 3.1.0
info:
  title: Spoor
  version: 0.0.0
  summary: "Send product events, and query funnels, retention, sessions and more."
  description: |
    Responses are JSON, except for exports, /metrics and files. Errors are `{"error":{"code","message"}}`; codes do not change between releases.

    4xx, 429 and 507 mean that nothing was stored. After 503, a timeout or a broken connection, send the request again with the same eventIds.
    Times are RFC 3339, and durations are seconds. Endpoints for SDKs of other products are described in docs/guides/compatibility.md.

    Any node of a cluster accepts any request. Choose how fresh a read must be with `consistency`: `session` (default) sees everything up to the
    `Spoor-Session` header that you send, `linearizable` sees everything acknowledged before, and `stale` does not wait. `Spoor-Age` is the number of
    seconds since the node heard from the leader.
  license: {name: Apache-2.0, identifier: Apache-2.0}
security:
  - bearer: []
  - basic: []
  - {}
paths:
  /api/events:
    post:
      operationId: postEvent
      summary: Store one event
      description: "Needs a write key. Spoor responds once the event is durable and queryable. With a write key, a duplicate looks like a new event."
      security: &writing [{bearer: []}, {basic: []}, {writeKeyHeader: []}, {writeKeyArgument: []}, {}]
      parameters: [{$ref: "#/components/parameters/writeKey"}]
      requestBody:
        required: true
        description: "JSON in UTF-8, uncompressed or as gzip or zstd. Spoor detects the compression."
        content: {application/json: {schema: {$ref: "#/components/schemas/Event"}}}
      responses: &stored
        "200":
          description: "The events were processed. Check `rejected` for those that were not stored."
          headers:
            X-Spoor-Index: {description: Index of the log entry. Not returned to write keys., schema: {type: integer}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Stored"}}}
        "400":
          description: Nothing was stored.
          content:
            application/json:
              schema: {anyOf: [{$ref: "#/components/schemas/Refused"}, {$ref: "#/components/schemas/Failure"}]}
        "413":
          description: The body or an event is too large. Nothing was stored.
          content:
            application/json:
              schema: {anyOf: [{$ref: "#/components/schemas/Refused"}, {$ref: "#/components/schemas/Failure"}]}
        default: {$ref: "#/components/responses/Failure"}
    options: &preflight
      operationId: preflightEvent
      summary: CORS preflight
      security: [{}]
      responses:
        "204": {description: The page may send events.}
        default: {$ref: "#/components/responses/Failure"}
  /api/events/batch:
    post:
      operationId: postBatch
      summary: Store many events
      description: Needs a write key. At most 10,000 events and 16 MiB, before and after decompression. A bad event is named in rejected and the others are stored.
      security: *writing
      parameters: [{$ref: "#/components/parameters/writeKey"}]
      requestBody:
        required: true
        description: >-
          A JSON array of events, an object with the array as `batch`, or one event per line. `sentAt` beside
          `batch` applies to all events that have none. Identify calls can be among the events; see
          docs/guides/identify-users.md.
        content: &events
          application/json:
            schema:
              oneOf:
                - &items {type: array, items: &item {anyOf: [{$ref: "#/components/schemas/Event"}, {$ref: "#/components/schemas/IdentifyItem"}]}}
                - {type: object, required: [batch], properties: {batch: *items, sentAt: {type: string, format: date-time}}}
          application/x-ndjson: {schema: *item}
      responses: *stored
    options: {<<: *preflight, operationId: preflightBatch}
  /api/identify:
    post:
      operationId: postIdentify
      summary: "Link an anonymousId to a user, and set traits"
      description: Needs a write key.
      security: *writing
      parameters: [{$ref: "#/components/parameters/writeKey"}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                userId: {type: [string, "null"], maxLength: 1024}
                anonymousId: {type: [string, "null"], maxLength: 1024}
                traits: {type: [object, "null"]}
                context: &consentContext {type: [object, "null"], description: "Only the consent in it counts, as in events. It is not stored."}
                event: &consentEvent {type: string, description: "The event that the call belongs to. The call needs the same consent; default `$identify`."}
                once: &once {type: boolean, description: "Set only traits that the person doesn't have yet. Of several such calls the earliest wins."}
                timestamp: {$ref: "#/components/schemas/Timestamp"}
      responses: &identified
        "200":
          description: Stored.
          headers:
            X-Spoor-Index: {description: Index of the log entry. Not returned to write keys., schema: {type: integer}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Identified"}}}
        default: {$ref: "#/components/responses/Failure"}
    options: {<<: *preflight, operationId: preflightIdentify}
  /api/alias:
    post:
      operationId: postAlias
      summary: Link an earlier id to a user
      description: Needs a write key.
      security: *writing
      parameters: [{$ref: "#/components/parameters/writeKey"}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [userId, previousId]
              properties: {userId: {type: string}, previousId: {type: string}, context: *consentContext}
      responses: *identified
    options: {<<: *preflight, operationId: preflightAlias}
  /api/persons/{id}:
    parameters: [{$ref: "#/components/parameters/user"}]
    get:
      operationId: getProfile
      summary: Show a person's traits, cohorts, features and flags
      description: >-
        Needs a read key. For personalization: the values are those of this moment. A cohort that depends on more than the person's own events and traits
        takes a query of its own.
      responses:
        "200": {description: The profile., content: {application/json: {schema: {$ref: "#/components/schemas/Profile"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/persons:
    post:
      operationId: getProfiles
      summary: Show the profiles of several people
      description: Needs a read key.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [ids]
              additionalProperties: false
              properties: {ids: {type: array, minItems: 1, maxItems: 1000, items: {type: string}, description: userIds or anonymousIds.}}
      responses:
        "200":
          description: In the order of the request; null for an unknown ID.
          content:
            application/json:
              schema:
                type: object
                required: [persons]
                additionalProperties: false
                properties: {persons: {type: array, items: {oneOf: [{type: "null"}, {$ref: "#/components/schemas/Profile"}]}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/features:
    get:
      operationId: listFeatures
      summary: List features
      description: Needs a read key. A feature is a value that describes a person, such as the number of orders in 30 days.
      responses:
        "200":
          description: Sorted by name, without their history.
          content:
            application/json:
              schema: {type: object, required: [features], additionalProperties: false, properties: {features: {type: array, items: {$ref: "#/components/schemas/Feature"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/features/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getFeature
      summary: Show a feature with its history
      description: Needs a read key.
      responses:
        "200": {description: The feature., content: {application/json: {schema: {$ref: "#/components/schemas/Feature"}}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putFeature
      summary: Save a feature
      description: Needs an admin key or an analyst. The name has lower-case letters, digits and underscores. Everybody has a value at once.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [definition]
              additionalProperties: false
              properties:
                definition: {type: string, maxLength: 16384, description: "Such as count of purchase last 30d. See docs/query-language.md."}
                description: {type: string, maxLength: 2000}
      responses:
        "200":
          description: Saved.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Feature"}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteFeature
      summary: Delete a feature, but no events
      description: Needs an admin key or an analyst.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/features/{name}/preview:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: previewFeature
      summary: Show the values that a definition has for a sample of people
      description: Needs a read key. Nothing is saved.
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [definition], additionalProperties: false, properties: {definition: {type: string, maxLength: 16384}}}
      responses:
        "200": {description: The values., content: {application/json: {schema: {$ref: "#/components/schemas/FeaturePreview"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/training-sets:
    post:
      operationId: createTrainingSet
      summary: Add features to a list of people and times
      description: >-
        Needs a read key. Each row gets the features as they were known at its time: only events count that had happened and been received by then. The
        body is CSV with a header, the columns userId and time, and any others, which are copied. At most 500,000 rows.
      parameters:
        - {name: format, in: query, schema: {enum: [csv, parquet, ""]}}
        - {name: features, in: query, description: "Names, separated by commas. By default all.", schema: {type: string}}
        - {name: numbers, in: query, description: "Columns of the body that Parquet has as numbers, separated by commas. By default those with nothing but numbers.", schema: {type: string}}
        - {name: known, in: query, description: "Since when an event counts. received: since it was received. happened: since its timestamp, for events that were imported. Without it, the response is an error if most events were received after the times of the rows.", schema: {enum: [received, happened, ""]}}
      requestBody: {required: true, content: {text/csv: {schema: {type: string}}}}
      responses:
        "200": {description: "The rows, in the same order, with a column for each feature.", content: {text/csv: {}, application/vnd.apache.parquet: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/users/{id}:
    parameters: [{$ref: "#/components/parameters/user"}]
    get:
      operationId: getUser
      summary: Show the person whom a userId or an anonymousId stands for
      description: Needs a read key.
      responses:
        "200": {description: The person., content: {application/json: {schema: {$ref: "#/components/schemas/Person"}}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteUser
      summary: Erase a user
      description: >-
        Needs an admin key. Events, traits and ids disappear from all results at once, and from the files later
        (see docs/guides/delete-data.md). Later events of this user are rejected until you allow them.
      parameters:
        - {name: events, in: query, description: "only: erase the events; the user stays known.", schema: {enum: [only, ""]}}
        - {$ref: "#/components/parameters/dryRun"}
        - {$ref: "#/components/parameters/reference"}
        - {$ref: "#/components/parameters/erasureId"}
      responses: &erased
        "200":
          description: "The request, or with dryRun, what it would delete."
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {oneOf: [{$ref: "#/components/schemas/Erasure"}, {$ref: "#/components/schemas/ErasurePreview"}]}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/users/{id}/allow:
    parameters: [{$ref: "#/components/parameters/user"}]
    post:
      operationId: allowUser
      summary: Accept events of a deleted user again
      description: Needs an admin key. Deleted data does not come back.
      parameters: [{$ref: "#/components/parameters/reference"}, {$ref: "#/components/parameters/erasureId"}]
      responses: *erased
  /api/users/{id}/consent:
    parameters: [{$ref: "#/components/parameters/user"}]
    get:
      operationId: getConsent
      summary: Show a person's consent
      description: Needs a read key.
      responses:
        "200": {description: The purposes that are known., content: {application/json: {schema: {$ref: "#/components/schemas/Consent"}}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putConsent
      summary: Replace a person's consent
      description: Needs an admin key. It applies to all events that arrive after the response.
      parameters:
        - {name: id, in: query, description: Type of an unknown id. The default is user., schema: {enum: [user, anonymous, ""]}}
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, required: [purposes], additionalProperties: false, properties: {purposes: {$ref: "#/components/schemas/Purposes"}}}
      responses:
        "200":
          description: Stored.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Consent"}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/erasures:
    get:
      operationId: listErasures
      summary: List deletion requests
      description: Needs an admin key.
      responses:
        "200":
          description: "Newest first, at most 1,000."
          content:
            application/json:
              schema:
                type: object
                required: [erasures, total]
                additionalProperties: false
                properties:
                  erasures: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Erasure"}}
                  total: {type: integer, minimum: 0}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: postErasure
      summary: "Delete a user, events or fields"
      description: Needs an admin key. A request with the same id runs once.
      parameters: [{$ref: "#/components/parameters/dryRun"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ErasureRequest"}}}}
      responses:
        "200":
          description: "The request, or with dryRun, what it would delete."
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {oneOf: [{$ref: "#/components/schemas/Erasure"}, {$ref: "#/components/schemas/ErasurePreview"}]}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/erasures/journal:
    get:
      operationId: getDeletionJournal
      summary: Get the journal of deletions
      description: >-
        Needs an admin key. Save the text to a file for `spoor restore --deletions`, which repeats the deletions that a backup does not have. It names no
        users, but who has it can check whether a guessed id was deleted.
      responses:
        "200": {description: "Two lines: the deletions as JSON, and the signature.", content: {application/json: {schema: {type: object, required: [journal], additionalProperties: false, properties: {journal: {type: string}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/erasures/{id}:
    get:
      operationId: getErasure
      summary: Show a deletion request
      description: Needs an admin key.
      parameters: [{name: id, in: path, required: true, schema: {$ref: "#/components/schemas/ErasureId"}}]
      responses:
        "200": {description: The request., content: {application/json: {schema: {$ref: "#/components/schemas/Erasure"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/retention:
    get:
      operationId: getRetention
      summary: "Show the retention period, and what expires next"
      description: Needs a read key.
      responses:
        "200": {description: The current retention., content: {application/json: {schema: {$ref: "#/components/schemas/RetentionStatus"}}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putRetention
      summary: Set the retention period
      description: "Needs an admin key. If stored events are older, they are deleted after 24 hours (see deletesAt). Until then, set the previous retention to keep them."
      parameters:
        - {$ref: "#/components/parameters/ifMatch"}
        - {$ref: "#/components/parameters/dryRun"}
        - {name: now, in: query, description: "1: delete older events at once.", schema: {enum: ["1"]}}
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/Retention"}}}}
      responses:
        "200":
          description: "The retention, and what expires now. With dryRun, it is not applied."
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/RetentionStatus"}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/policy:
    get:
      operationId: getPolicy
      summary: Show the policy
      description: Needs a read key.
      responses: &policy
        "200":
          description: The complete policy.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Policy"}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putPolicy
      summary: Replace the policy
      description: Needs an admin key. Missing settings get their default; see docs/guides/data-quality.md. Applies to all events that arrive after the response.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/PolicyChange"}}}}
      responses: *policy
  /api/schemas:
    get:
      operationId: listSchemas
      summary: List schemas
      description: Needs a read key.
      responses:
        "200":
          description: "Sorted by name, without the schemas themselves."
          content:
            application/json:
              schema:
                type: object
                required: [schemas, unknownEvents, unknownViolations]
                additionalProperties: false
                properties:
                  schemas: {type: array, items: {$ref: "#/components/schemas/SchemaEntry"}}
                  unknownEvents: {$ref: "#/components/schemas/Mode"}
                  unknownViolations: {type: integer, minimum: 0, description: Events without a schema since this server started.}
        default: {$ref: "#/components/responses/Failure"}
  /api/schemas/{event}:
    parameters: [{$ref: "#/components/parameters/event"}]
    get:
      operationId: getSchema
      summary: Show a schema
      description: Needs a read key.
      parameters: [{name: version, in: query, description: The default is the latest., schema: {type: integer, minimum: 1}}]
      responses:
        "200":
          description: The schema.
          content:
            application/json:
              schema: {allOf: [{$ref: "#/components/schemas/SchemaEntry"}, {required: [at, schema]}]}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putSchema
      summary: "Store a new schema version, or change the mode"
      description: "Needs an admin key. With an empty body, only the mode changes. An unchanged schema creates no new version. 409 if the schema is not compatible. With dryRun, nothing is stored, and the response says which events of the last week would have been rejected."
      parameters:
        - {$ref: "#/components/parameters/ifMatch"}
        - {$ref: "#/components/parameters/dryRun"}
        - {name: mode, in: query, description: "The default is the current mode, or observe for a new schema.", schema: {$ref: "#/components/schemas/Mode"}}
        - name: compatibility
          in: query
          description: "backward (default): the new version accepts events of the previous one. forward: the previous version accepts events of the new one."
          schema: {enum: [backward, forward, full, none]}
      requestBody: {content: {application/json: {schema: {$ref: "#/components/schemas/EventSchema"}}}}
      responses:
        "200":
          description: "The schema is active, or with dryRun, what it would reject."
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {oneOf: [{$ref: "#/components/schemas/SchemaEntry"}, {$ref: "#/components/schemas/SchemaPreview"}]}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteSchema
      summary: Delete a schema and its history
      description: Needs an admin key.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/schemas/{event}/versions:
    parameters: [{$ref: "#/components/parameters/event"}]
    get:
      operationId: listSchemaVersions
      summary: Show the history of a schema
      description: Needs a read key.
      responses:
        "200":
          description: Oldest first.
          content:
            application/json:
              schema: {allOf: [{$ref: "#/components/schemas/SchemaEntry"}, {required: [at, versions]}]}
        default: {$ref: "#/components/responses/Failure"}
  /api/schemas/{event}/diff:
    parameters: [{$ref: "#/components/parameters/event"}]
    get:
      operationId: diffSchema
      summary: Compare two versions of a schema
      description: Needs a read key.
      parameters:
        - {name: from, in: query, description: The default is the previous one., schema: {type: integer, minimum: 1}}
        - {name: to, in: query, description: The default is the latest., schema: {type: integer, minimum: 1}}
      responses:
        "200":
          description: Sorted by path.
          content:
            application/json:
              schema:
                type: object
                required: [event, from, to, changes]
                additionalProperties: false
                properties:
                  event: {type: string}
                  from: {type: integer, minimum: 1}
                  to: {type: integer, minimum: 1}
                  changes: {type: array, items: {$ref: "#/components/schemas/SchemaChange"}}
        default: {$ref: "#/components/responses/Failure"}
  /api/schemas/{event}/check:
    parameters: [{$ref: "#/components/parameters/event"}]
    post:
      operationId: checkSchema
      summary: Validate events without storing them
      description: "Needs a read key. Uses the latest version, whatever its mode. At most 1,000 events."
      requestBody:
        required: true
        description: As for /api/events/batch.
        content: *events
      responses:
        "200":
          description: The result for each event.
          content:
            application/json:
              schema:
                type: object
                required: [event, version, mode, events]
                additionalProperties: false
                properties:
                  event: {type: string}
                  version: {type: integer, minimum: 1}
                  mode: {$ref: "#/components/schemas/Mode"}
                  events:
                    type: array
                    maxItems: 1000
                    items:
                      type: object
                      required: [index, valid, violations]
                      additionalProperties: false
                      properties:
                        index: {type: integer, minimum: 0}
                        valid: {type: boolean}
                        violations:
                          type: array
                          items:
                            type: object
                            required: [keyword, message]
                            additionalProperties: false
                            properties:
                              path: {type: string}
                              keyword: {type: string, description: "The violated keyword, or an error code if the input is not an event."}
                              message: {type: string}
        default: {$ref: "#/components/responses/Failure"}
  /api/schemas/{event}/infer:
    parameters: [{$ref: "#/components/parameters/event"}]
    get:
      operationId: inferSchema
      summary: Propose a schema from stored events
      description: "Needs a read key. Uses the first 10,000 events."
      parameters:
        - {name: from, in: query, schema: {type: string}}
        - {name: to, in: query, schema: {type: string}}
        - {name: enums, in: query, description: "1: also list the values of properties that have few.", schema: {const: "1"}}
      responses:
        "200":
          description: The proposal. It is not stored.
          content:
            application/json:
              schema:
                type: object
                required: [event, events, schema]
                additionalProperties: false
                properties:
                  event: {type: string}
                  events: {type: integer, minimum: 1, maximum: 10000, description: Number of events used.}
                  schema: {$ref: "#/components/schemas/EventSchema"}
        default: {$ref: "#/components/responses/Failure"}
  /api/traits:
    delete:
      operationId: deleteTraits
      summary: Delete traits of all persons
      description: "Needs an admin key and at least one filter. Frees the names and the quotas of their sources. Consent and the variants of experiments are never deleted."
      parameters:
        - {name: prefix, in: query, schema: {type: string}, description: Only traits whose name begins with this.}
        - {name: source, in: query, schema: {type: string}, description: Only values that this source has set.}
        - {name: max_persons, in: query, schema: {type: integer, minimum: 1}, description: Only traits that at most so many persons have.}
        - {name: dry_run, in: query, schema: {enum: ["1"]}, description: Only report what would be deleted.}
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content:
            application/json:
              schema:
                type: object
                required: [names, values, examples]
                additionalProperties: false
                properties:
                  names: {type: integer, minimum: 0}
                  values: {type: integer, minimum: 0}
                  examples: {type: array, maxItems: 100, items: {type: string}, description: The first names.}
        default: {$ref: "#/components/responses/Failure"}
  /api/dlq:
    get:
      operationId: listLetters
      summary: List dead letters
      description: Needs a read key.
      parameters:
        - &letterEvent {name: event, in: query, description: Event name., schema: {type: string}}
        - &letterReason {name: reason, in: query, description: Error code., schema: {type: string, examples: [schema_violation]}}
        - &letterSource {name: source, in: query, schema: {type: string}}
        - &letterPath {name: path, in: query, description: Path of the invalid field., schema: {type: string, examples: [properties.id]}}
        - &letterFrom {name: from, in: query, description: Arrived at or after this date or time., schema: {type: string, examples: ["2026-05-01"]}}
        - &letterTo {name: to, in: query, description: Before this date or time., schema: {type: string}}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
        - {name: after, in: query, description: "`next` from the previous page.", schema: {type: string}}
      responses:
        "200":
          description: Oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [letters]
                additionalProperties: false
                properties:
                  letters: {type: array, maxItems: 1000, items: {$ref: "#/components/schemas/Letter"}}
                  next: {type: string, description: Present if there are more. Pass it as after.}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: purgeLetters
      summary: Delete dead letters
      description: "Needs an admin key. Without a filter, all of them."
      parameters: &letterFilter [*letterEvent, *letterReason, *letterSource, *letterPath, *letterFrom, *letterTo]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [purged], additionalProperties: false, properties: {purged: {type: integer, minimum: 0}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/dlq/count:
    get:
      operationId: countLetters
      summary: "Count dead letters by event, reason, path and schema version"
      description: Needs a read key.
      parameters: *letterFilter
      responses:
        "200":
          description: Largest first.
          content:
            application/json:
              schema:
                type: object
                required: [letters, bytes, counts]
                additionalProperties: false
                properties:
                  letters: {type: integer, minimum: 0, description: Number of matches.}
                  bytes: {type: integer, minimum: 0, description: Size of all dead letters.}
                  counts:
                    type: array
                    maxItems: 1000
                    items:
                      type: object
                      required: [event, reason, letters, bytes]
                      additionalProperties: false
                      properties:
                        event: {type: string}
                        reason: {type: string}
                        path: {type: string}
                        version: {type: integer, minimum: 1}
                        letters: {type: integer, minimum: 1}
                        bytes: {type: integer, minimum: 0}
        default: {$ref: "#/components/responses/Failure"}
  /api/dlq/replay:
    post:
      operationId: replayLetters
      summary: Replay dead letters
      description: "Needs an admin key. Validates them again with the current schemas, policy and consent. You can interrupt and repeat a replay: each event counts once."
      parameters: *letterFilter
      responses:
        "200":
          description: The result.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content:
            application/json:
              schema:
                type: object
                required: [replayed, duplicates, dropped, refused]
                additionalProperties: false
                properties:
                  replayed: {type: integer, minimum: 0, description: Stored now.}
                  duplicates: {type: integer, minimum: 0, description: Already stored before.}
                  dropped: {type: integer, minimum: 0, description: Dropped without consent.}
                  refused: {type: integer, minimum: 0, description: Rejected again and kept.}
        default: {$ref: "#/components/responses/Failure"}
  /api/quality:
    get:
      operationId: getQuality
      summary: Show the quality of incoming events
      description: Needs a read key.
      parameters:
        - {name: event, in: query, schema: {type: string}}
        - {name: source, in: query, schema: {type: string}}
        - {name: hours, in: query, description: Hours back from now., schema: {type: integer, minimum: 1, maximum: 48, default: 24}}
        - {name: points, in: query, description: "1 adds a value for each hour.", schema: {type: string}}
      responses:
        "200": {description: Most frequent first., content: {application/json: {schema: {$ref: "#/components/schemas/Quality"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/events/export:
    post:
      operationId: exportEvents
      summary: Export events
      description: "Needs a read key. Sorted by time. To resume after a broken connection, pass the last complete line as cursor."
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                from: {type: string}
                to: {type: string}
                where: {type: string, description: A predicate of the query language.}
                events: {type: array, maxItems: 1000, items: {type: string}}
                format: {enum: [ndjson, csv, parquet, ""]}
                columns: {type: array, items: {type: string}, description: "Columns of a CSV file, or fields that get their own column in Parquet. In CSV, `*` is one column for each property, for spreadsheets."}
                limit: {type: integer, minimum: 0}
                cursor: {type: [object, string, "null"]}
      responses:
        "200":
          description: "One event per line, or a Parquet file with the columns of the archive."
          content: {application/x-ndjson: {}, text/csv: {}, application/vnd.apache.parquet: {}}
        default: {$ref: "#/components/responses/Failure"}
  /api/live/events:
    get:
      operationId: liveEvents
      summary: Stream new events
      description: >-
        Needs a read key. Server-Sent Events: each message is an event, as in an export. After a broken connection, send
        the last `id` as `Last-Event-ID`; browsers do so by themselves. A client that is too slow skips events and gets a message of the type
        `skipped`. The stream ends after 15 minutes; connect again.
      parameters:
        - {name: event, in: query, description: Event name; repeat it for several., schema: {type: string}}
        - {name: where, in: query, description: A predicate of the query language. Cohorts are not possible here., schema: {type: string, maxLength: 65536}}
        - {name: after, in: query, description: "Like `Last-Event-ID`.", schema: {type: string}}
      responses:
        "200": {description: The events., content: {text/event-stream: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/query:
    get:
      operationId: getQuery
      summary: Run a query
      description: Needs a read key.
      parameters:
        - {name: q, in: query, required: true, description: The query., schema: {type: string, maxLength: 65536}}
        - {$ref: "#/components/parameters/explain"}
        - {$ref: "#/components/parameters/cache"}
        - {$ref: "#/components/parameters/queryId"}
      responses: &answered
        "200": {description: The result., content: {application/json: {schema: {$ref: "#/components/schemas/Answer"}}}}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: postQuery
      summary: Run a query
      description: Needs a read key.
      parameters:
        - {$ref: "#/components/parameters/explain"}
        - {$ref: "#/components/parameters/cache"}
        - {$ref: "#/components/parameters/queryId"}
      requestBody: &query
        required: true
        content:
          text/plain: {schema: {type: string}}
          application/json:
            schema:
              type: object
              required: [query]
              properties: {query: {type: string}, explain: {type: boolean}, cache: {type: boolean}}
      responses: *answered
  /api/query/complete:
    get:
      operationId: completeQuery
      summary: Complete a query
      description: Needs a read key.
      parameters:
        - {name: q, in: query, schema: {type: string}}
        - {name: pos, in: query, description: Byte offset of the cursor. The default is the end., schema: {type: integer, minimum: 0}}
      responses:
        "200":
          description: Suggestions for this position.
          content:
            application/json:
              schema:
                type: object
                required: [suggestions]
                properties:
                  suggestions:
                    type: array
                    items:
                      type: object
                      required: [text, kind, from, to]
                      properties: {text: {type: string}, kind: {type: string}, from: {type: integer}, to: {type: integer}}
        default: {$ref: "#/components/responses/Failure"}
  /api/query/persons:
    post:
      operationId: queryPersons
      summary: List the people behind a number
      description: >-
        Needs a read key. For a funnel, lists who reached a step or dropped off there. For a retention, lists
        who is in a cohort, or came back in one of its columns.
      parameters:
        - {name: step, in: query, description: "Funnel step, from 1.", schema: {type: integer, minimum: 1}}
        - {name: lost, in: query, description: "1 lists those who did not reach the next required step.", schema: {type: string}}
        - {name: group, in: query, description: Key of a funnel's group., schema: {type: string, examples: ['["mobile"]']}}
        - {name: other, in: query, description: "1 lists the funnel's group of all others, which has no key of its own.", schema: {type: string}}
        - {name: cohort, in: query, description: "Retention cohort, from 0.", schema: {type: integer, minimum: 0}}
        - {name: column, in: query, description: "Retention column, from 0. The default is the whole cohort.", schema: {type: integer, minimum: 0}}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
        - {name: after, in: query, description: "`next` from the previous page.", schema: {type: string}}
      requestBody: *query
      responses:
        "200":
          description: Sorted by name.
          content:
            application/json:
              schema:
                allOf:
                  - {$ref: "#/components/schemas/Answer"}
                  - type: object
                    required: [count, users, next]
                    properties: {count: {type: integer, minimum: 0}, users: {type: array, items: {type: string}}, next: {type: [string, "null"]}}
        default: {$ref: "#/components/responses/Failure"}
  /api/query/users:
    post:
      operationId: queryUsers
      summary: List users with their traits
      description: Needs a read key. The query must be of the kind `users`.
      requestBody: *query
      responses:
        "200":
          description: In the order of the query.
          content:
            application/json:
              schema:
                type: object
                required: [count, users, next]
                additionalProperties: false
                properties: {count: {type: integer, minimum: 0}, users: {type: array, items: {$ref: "#/components/schemas/Person"}}, next: {type: [string, "null"]}}
        default: {$ref: "#/components/responses/Failure"}
  /api/query/engine:
    get:
      operationId: getQueryEngine
      summary: Show which queries go to another engine
      description: Needs a read key.
      responses: &queryEngineResponses
        "200":
          description: The setting.
          content: &queryEngine
            application/json:
              schema:
                type: object
                required: [engine]
                additionalProperties: false
                properties:
                  engine: {type: string, enum: [spoor, duckdb, clickhouse]}
                  older_than_days: {type: integer, minimum: 0, description: Queries whose time range begins earlier go to the engine.}
                  more_than_events: {type: integer, minimum: 0, description: Queries that read more events go to the engine.}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putQueryEngine
      summary: Send old or large queries to another engine
      description: >-
        Needs an admin key and an archive. Results then have stats.engine, which names the engine that answered, and
        stats.engine_note if the chosen one could not.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody: {required: true, content: *queryEngine}
      responses: *queryEngineResponses
  /api/query/running:
    get:
      operationId: runningQueries
      summary: List running queries
      description: Needs a read key.
      parameters: [{$ref: "#/components/parameters/queryId"}]
      responses:
        "200":
          description: Oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [running]
                properties:
                  running:
                    type: array
                    items:
                      type: object
                      required: [query, elapsed_ms, rows, rows_total, progress]
                      properties:
                        id: {type: string}
                        query: {type: string}
                        elapsed_ms: {type: number}
                        rows: {type: integer}
                        rows_total: {type: integer}
                        progress: {type: number, minimum: 0, maximum: 1}
        default: {$ref: "#/components/responses/Failure"}
  /api/sql:
    get:
      operationId: listTables
      summary: List the tables for SQL
      description: Needs a read key. Single properties and traits are columns, too; `GET /api/catalog` lists them.
      responses:
        "200":
          description: Tables with their columns.
          content:
            application/json:
              schema:
                type: object
                required: [tables]
                properties:
                  tables:
                    type: array
                    items:
                      type: object
                      required: [name, about, columns]
                      properties:
                        name: {type: string}
                        about: {type: string}
                        columns:
                          type: array
                          items:
                            type: object
                            required: [name, about]
                            properties: {name: {type: string}, about: {type: string}}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: runSQL
      summary: Run SQL
      description: >-
        Needs a read key. Runs one SELECT on the tables events, persons and sessions. See docs/guides/sql.md.
      parameters: [{$ref: "#/components/parameters/queryId"}]
      requestBody: *query
      responses:
        "200":
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [kind, columns, rows, stats]
                properties:
                  kind: {const: sql}
                  columns: {type: array, items: {type: string}}
                  rows: {type: array, items: {type: array, items: {type: [string, number, "null"]}}}
                  cut: {type: boolean, description: There are more rows than the limit.}
                  warnings: {type: array, items: {type: string}}
                  stats:
                    type: object
                    required: [elapsed_ms, rows_scanned, bytes_read]
                    properties:
                      elapsed_ms: {type: number}
                      rows_scanned: {type: integer}
                      bytes_read: {type: integer}
        default: {$ref: "#/components/responses/Failure"}
  /api/sql/translate:
    get:
      operationId: translateQuery
      summary: Write a query as SQL
      description: Needs a read key. Returns SQL for the tables above that means the same as a query of the query language.
      parameters:
        - {name: q, in: query, required: true, description: The query., schema: {type: string, maxLength: 65536}}
      responses:
        "200":
          description: The SQL.
          content: {application/json: {schema: {type: object, required: [sql], properties: {sql: {type: string}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/catalog:
    get:
      operationId: getCatalog
      summary: List events and fields
      description: Needs a read key.
      parameters: [{name: event, in: query, description: Only fields of this event., schema: {type: string}}]
      responses:
        "200": {description: Most frequent first., content: {application/json: {schema: {$ref: "#/components/schemas/Catalog"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/queries:
    get:
      operationId: listQueries
      summary: List saved queries
      description: Needs a read key.
      responses:
        "200":
          description: Sorted by name.
          content:
            application/json:
              schema: {type: object, required: [queries], properties: {queries: {type: array, items: {$ref: "#/components/schemas/SavedQuery"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/queries/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getSavedQuery
      summary: Show a saved query
      description: Needs a read key.
      responses: &saved
        "200": {description: The query., content: {application/json: {schema: {$ref: "#/components/schemas/SavedQuery"}}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putSavedQuery
      summary: Save a query
      description: >-
        Needs an admin key or an analyst. An earlier query with this name moves to its history. With `If-None-Match: *`, the
        response is 412 `name_taken` instead.
      parameters: [{$ref: "#/components/parameters/ifMatch"}, {name: If-None-Match, in: header, description: "`*` saves only a new name.", schema: {const: "*"}}]
      requestBody:
        required: true
        content:
          text/plain: {schema: {type: string}}
          application/json:
            schema:
              type: object
              required: [query]
              properties:
                query: {type: string}
                description: {type: string, maxLength: 2000, description: Stays the same if it is missing.}
                folder: {type: string, maxLength: 100, description: Stays the same if it is missing.}
      responses: *saved
    delete:
      operationId: deleteSavedQuery
      summary: Delete a saved query
      description: Needs an admin key or an analyst.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200": {description: Deleted., content: {application/json: {schema: {type: object, required: [deleted], properties: {deleted: {const: true}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/boards:
    get:
      operationId: listBoards
      summary: List boards
      description: Needs a read key.
      responses:
        "200":
          description: Sorted by name.
          content:
            application/json:
              schema: {type: object, required: [boards], additionalProperties: false, properties: {boards: {type: array, items: {$ref: "#/components/schemas/Board"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/boards/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getBoard
      summary: Show a board
      description: Needs a read key.
      responses: &board
        "200":
          description: The board.
          headers:
            X-Spoor-Index: {$ref: "#/components/headers/Index"}
            ETag: {description: "Version of the board, for If-Match.", schema: {type: string}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Board"}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putBoard
      summary: Save a board
      description: >-
        Needs an admin key or an analyst. At most 200 KiB, and every query must parse. With If-Match, the board is replaced
        only if nobody changed it since; otherwise the response is 412 `changed`.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/BoardChange"}}}}
      responses: *board
    delete:
      operationId: deleteBoard
      summary: Delete a board
      description: Needs an admin key or an analyst.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/boards/{name}/link:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getBoardLink
      summary: Show the public link of a board
      description: Needs an admin key.
      responses: &board_link
        "200":
          description: The link.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}, ETag: {description: "Version of the board, for If-Match.", schema: {type: string}}}
          content: {application/json: {schema: {$ref: "#/components/schemas/BoardLink"}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putBoardLink
      summary: Create the public link of a board
      description: >-
        Needs an admin key. Whoever has the link sees the results on the board without a key, but no queries, events or
        lists of people. For an existing link, this changes its options.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                <<: &link_options
                  embed: {type: boolean, description: Other websites may show the board in a frame.}
                  periods: {type: boolean, description: Visitors may choose another time range from a list.}
                  annotations: {type: boolean, description: Visitors see the annotations in the charts.}
                renew: {type: boolean, description: "Replace the link, so that the earlier one stops working."}
            examples: {embed: {value: {embed: true}}}
      responses: *board_link
    delete:
      operationId: deleteBoardLink
      summary: Revoke the public link of a board
      description: Needs an admin key.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Revoked.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}, ETag: {description: "Version of the board, for If-Match.", schema: {type: string}}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/boards/{name}/comments:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: listBoardComments
      summary: List the comments on a board
      description: Needs a read key.
      responses: &comments
        "200":
          description: Oldest first.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content:
            application/json:
              schema:
                type: object
                required: [comments]
                additionalProperties: false
                properties:
                  comments:
                    type: array
                    items:
                      type: object
                      required: [id, text, at]
                      additionalProperties: false
                      properties:
                        id: {type: string}
                        by: {type: string, description: Name of the key.}
                        tile: {type: string, description: "Title of the tile that it is about. Without it, the whole board."}
                        text: {type: string}
                        at: {type: string, format: date-time}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: postBoardComment
      summary: Comment on a board
      description: Needs an admin key or an analyst.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [text]
              additionalProperties: false
              properties:
                text: {type: string, minLength: 1, maxLength: 2000}
                tile: {type: string, maxLength: 200, description: Title of a tile.}
            examples: {comment: {value: {text: "The peak is our sale.", tile: Orders}}}
      responses: *comments
    delete:
      operationId: deleteBoardComment
      summary: Delete a comment on a board
      description: Needs an admin key or an analyst.
      parameters: [{name: id, in: query, required: true, schema: {type: string}}]
      responses: *comments
  /shared:
    get:
      operationId: getSharedPage
      summary: Open a public link
      description: The page for people without a key.
      security: [{}]
      parameters: [&link {name: link, in: query, required: true, description: The secret of the link., schema: {type: string}}]
      responses:
        "200": {description: The page., content: {text/html: {}}}
        "404": {description: "The page, which says that the link does not work.", content: {text/html: {}}}
  /api/shared:
    get:
      operationId: getSharedBoard
      summary: Show the board of a public link
      description: Titles and texts, without queries.
      security: [{}]
      parameters: [*link]
      responses:
        "200": {description: The board., content: {application/json: {schema: {$ref: "#/components/schemas/SharedBoard"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/shared/result:
    get:
      operationId: getSharedResult
      summary: Show a result on the board of a public link
      description: All visitors see the same result for a minute.
      security: [{}]
      parameters:
        - *link
        - {name: tile, in: query, required: true, description: Number of the tile., schema: {type: integer, minimum: 0}}
        - {name: version, in: query, required: true, description: Version of the board., schema: {type: integer}}
        - {name: period, in: query, description: "One of the periods of the board, if it offers them.", schema: {type: string}}
      responses:
        "200":
          description: The result as in POST /api/query, without filters and statistics.
          content:
            application/json:
              schema:
                type: object
                required: [result, annotations]
                additionalProperties: false
                properties:
                  result: {type: object}
                  annotations: {type: array, items: {$ref: "#/components/schemas/Annotation"}}
        default: {$ref: "#/components/responses/Failure"}
  /api/annotations:
    get:
      operationId: listAnnotations
      summary: List annotations
      description: Needs a read key.
      parameters:
        - {name: from, in: query, description: "Only from this time on, such as 2026-05-01.", schema: {type: string}}
        - {name: to, in: query, description: Only before this time., schema: {type: string}}
      responses:
        "200":
          description: Oldest first.
          content:
            application/json:
              schema: {type: object, required: [annotations], additionalProperties: false, properties: {annotations: {type: array, items: {$ref: "#/components/schemas/Annotation"}}}}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: postAnnotation
      summary: Add an annotation
      description: "Needs an admin key or an analyst. Charts over time show it as a marker. A release job can send it."
      requestBody: &annotation_change
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [text]
              additionalProperties: false
              properties:
                text: {type: string, minLength: 1, maxLength: 200}
                at: {type: string, description: "RFC 3339 time or day; now by default."}
            examples: {release: {value: {text: Release 2.3}}}
      responses: &annotation
        "200":
          description: The annotation.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Annotation"}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/annotations/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    put:
      operationId: putAnnotation
      summary: Change an annotation
      description: Needs an admin key or an analyst. It also adds one with an ID of your choice.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody: *annotation_change
      responses: *annotation
    delete:
      operationId: deleteAnnotation
      summary: Delete an annotation
      description: Needs an admin key or an analyst.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/flags:
    get:
      operationId: listFlags
      summary: List feature flags
      description: Needs a read key.
      responses:
        "200":
          description: Without their history, sorted by name.
          content:
            application/json:
              schema: {type: object, required: [flags], additionalProperties: false, properties: {flags: {type: array, items: {$ref: "#/components/schemas/Flag"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/flags/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getFlag
      summary: Show a feature flag
      description: Needs a read key.
      responses: &flag
        "200":
          description: The flag with its earlier versions, the latest first.
          headers: {ETag: {$ref: "#/components/headers/Version"}, X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Flag"}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putFlag
      summary: Save a feature flag
      description: "Needs an admin key or an analyst. All nodes and connected apps have the change within a second. Send the ETag as If-Match to change only the version that you have seen."
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody:
        required: true
        content:
          application/json:
            schema: {$ref: "#/components/schemas/FlagChange"}
            examples:
              rollout: {summary: On for 10 % of the people, value: {rules: [{percent: 10}]}}
              experiment:
                summary: An A/B test
                value: {variants: [{name: control}, {name: short-form}], rules: [{split: [{variant: control, percent: 50}, {variant: short-form, percent: 50}]}]}
      responses: *flag
    delete:
      operationId: deleteFlag
      summary: Delete a feature flag
      description: "Needs an admin key or an analyst. Apps then use the value in their code. To bring the flag back, save the one in the response."
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted, flag], additionalProperties: false, properties: {deleted: {const: true}, flag: {$ref: "#/components/schemas/FlagChange"}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/flags/{name}/undo:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: undoFlag
      summary: Bring back the previous version of a feature flag
      description: Needs an admin key or an analyst.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses: *flag
  /api/flags/{name}/check:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: checkFlag
      summary: "Show which variant a user has, and why"
      description: Needs a read key. It puts nobody into an experiment.
      parameters: [{name: user, in: query, description: The userId or anonymousId., schema: {type: string}}]
      responses:
        "200":
          description: The variant.
          content:
            application/json:
              schema:
                type: object
                required: [variant, value, reason, known]
                additionalProperties: false
                properties:
                  variant: {type: string}
                  value: {}
                  reason: {$ref: "#/components/schemas/FlagReason"}
                  rule: {type: integer, description: "Number of the rule that applies, from 1. Absent if none does."}
                  experiment: {type: string}
                  known: {type: boolean, description: Whether there are events or traits of this user.}
        default: {$ref: "#/components/responses/Failure"}
  /api/experiments/plan:
    post:
      operationId: planExperiment
      summary: Estimate how long an experiment has to run
      description: "Needs a read key. From what people did in the last days: the smallest change that the experiment shows 4 times out of 5, if it exists."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [query, split]
              additionalProperties: false
              properties:
                query: {type: string, description: An `experiment` query. Its first goal counts.}
                where: {type: string, description: Condition for the people in the experiment.}
                split: {type: array, minItems: 2, items: {type: number}, description: "Shares of the variants in percent, the control first."}
            examples: {purchases: {value: {query: experiment variant exposure experiment_viewed goal purchase, split: [50, 50]}}}
      responses:
        "200":
          description: The estimate.
          content:
            application/json:
              schema:
                type: object
                required: [goal, rate, durations]
                additionalProperties: false
                properties:
                  goal: {type: string}
                  rate: {type: number, description: Share of the people who reached the goal in the last week.}
                  mean: {type: number, description: "Average value of a person in the last week, if the goal has a value."}
                  durations:
                    type: array
                    items:
                      type: object
                      required: [days, users, change]
                      additionalProperties: false
                      properties:
                        days: {type: integer}
                        users: {type: integer, description: People in all variants.}
                        change: {type: [number, "null"], description: "Smallest relative change, such as 0.1 for 10 %."}
        default: {$ref: "#/components/responses/Failure"}
  /ofrep/v1/evaluate/flags:
    post:
      operationId: evaluateFlags
      summary: "Evaluate all feature flags, as OpenFeature's web and mobile providers do"
      description: "Needs a write key. Spoor records who gets into an experiment. Follow `eventStreams` to hear of changes."
      security: &evaluating [{bearer: []}, {basic: []}, {writeKeyHeader: []}, {apiKeyHeader: []}, {writeKeyArgument: []}, {}]
      parameters: [{$ref: "#/components/parameters/writeKey"}, {name: If-None-Match, in: header, description: ETag of an earlier response., schema: {type: string}}]
      requestBody: &flag_context
        required: true
        content:
          application/json:
            schema:
              type: object
              properties:
                context:
                  type: object
                  description: "Attributes for the rules of flags. `targetingKey` is the userId, or the anonymousId of a visitor. If you know both, send `anonymousId`, too."
                  properties: {targetingKey: {type: string}, anonymousId: {type: string}}
            examples: {user: {value: {context: {targetingKey: u1, plan: pro}}}}
      responses:
        "200":
          description: The values.
          headers: {ETag: {description: Changes with the values., schema: {type: string}}}
          content:
            application/json:
              schema:
                type: object
                required: [flags]
                additionalProperties: false
                properties:
                  flags: {type: array, items: {oneOf: [{$ref: "#/components/schemas/FlagValue"}, {$ref: "#/components/schemas/FlagFailure"}]}}
                  eventStreams: {type: array, items: {type: object}}
        "304": {description: The values are still those of the ETag.}
        "400": &flag_failure
          description: The context is not valid.
          content: {application/json: {schema: {anyOf: [{$ref: "#/components/schemas/FlagFailure"}, {$ref: "#/components/schemas/Failure"}]}}}
        default: {$ref: "#/components/responses/Failure"}
    options: {<<: *preflight, operationId: preflightEvaluateFlags}
  /ofrep/v1/evaluate/flags/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: evaluateFlag
      summary: "Evaluate a feature flag, as OpenFeature's providers for servers do"
      description: Needs a write key. Spoor records who gets into an experiment.
      security: *evaluating
      parameters: [{$ref: "#/components/parameters/writeKey"}]
      requestBody: *flag_context
      responses:
        "200": {description: The value., content: {application/json: {schema: {$ref: "#/components/schemas/FlagValue"}}}}
        "400": *flag_failure
        "404": {<<: *flag_failure, description: There is no such flag.}
        default: {$ref: "#/components/responses/Failure"}
    options: {<<: *preflight, operationId: preflightEvaluateFlag}
  /api/live/flags:
    get:
      operationId: liveFlags
      summary: Stream changes of feature flags
      description: Needs a write key. A Server-Sent Event says that an app should evaluate its flags again. The first one comes at once.
      security: *evaluating
      parameters: [{$ref: "#/components/parameters/writeKey"}]
      responses:
        "200": {description: The changes., content: {text/event-stream: {}}}
        default: {$ref: "#/components/responses/Failure"}
    options: {<<: *preflight, operationId: preflightLiveFlags}
  /growthbook/api/features/{clientKey}:
    parameters: &client_key [{name: clientKey, in: path, required: true, description: The clientKey of GrowthBook's SDKs., schema: {type: string}}]
    get:
      operationId: growthBookFeatures
      summary: "The rules of feature flags, for GrowthBook's SDKs"
      description: "Needs a read key in the Authorization header; the one in the path does not count. Flags that only the server can evaluate are left out: those with cohorts, and those that divide people without `recompute`."
      responses:
        "200": {description: "In GrowthBook's format.", content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Failure"}
  /growthbook/api/eval/{clientKey}:
    parameters: *client_key
    post:
      operationId: growthBookEval
      summary: "Evaluate all feature flags, for GrowthBook's SDKs with remoteEval"
      description: The client key is a write key.
      security: [{}]
      requestBody: {required: true, content: {application/json: {schema: {type: object, properties: {attributes: {type: object}}}}}}
      responses:
        "200": {description: "The values, in GrowthBook's format.", content: {application/json: {schema: {type: object}}}}
        default: {$ref: "#/components/responses/Failure"}
    options: {<<: *preflight, operationId: preflightGrowthBookEval}
  /growthbook/sub/{clientKey}:
    parameters: *client_key
    get:
      operationId: growthBookStream
      summary: "Stream changes of feature flags, for GrowthBook's SDKs"
      description: "The client key is a write key. With a read key in the Authorization header, the events have the rules."
      security: [{}]
      responses:
        "200": {description: The changes., content: {text/event-stream: {}}}
        default: {$ref: "#/components/responses/Failure"}
    options: {<<: *preflight, operationId: preflightGrowthBookStream}
  /api/alerts:
    get:
      operationId: listAlerts
      summary: List alerts
      description: Needs a read key.
      responses:
        "200":
          description: With their states, sorted by name.
          content:
            application/json:
              schema: {type: object, required: [alerts], additionalProperties: false, properties: {alerts: {type: array, items: {$ref: "#/components/schemas/Alert"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/alerts/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getAlert
      summary: Show an alert
      description: Needs a read key.
      responses: &alert
        "200":
          description: The alert and its state.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Alert"}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putAlert
      summary: Save an alert
      description: Needs an admin key or an analyst. The history of an existing alert remains.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody: &alert_change {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/AlertChange"}}}}
      responses: *alert
    delete:
      operationId: deleteAlert
      summary: Delete an alert and its history
      description: Needs an admin key or an analyst.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/alerts/{name}/preview:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: previewAlert
      summary: Show when an alert would have fired
      description: Needs a read key. Checks the alert in the body on the events of the last 30 days. Saves nothing.
      requestBody: *alert_change
      responses:
        "200":
          description: The times in which it would have fired, oldest first.
          content:
            application/json:
              schema:
                type: object
                required: [from, to, checked, fired]
                additionalProperties: false
                properties:
                  from: {type: string, format: date-time}
                  to: {type: string, format: date-time}
                  checked: {type: integer, description: Number of values.}
                  fired:
                    type: array
                    items:
                      type: object
                      required: [from, to, text]
                      additionalProperties: false
                      properties:
                        from: {type: string, format: date-time}
                        to: {type: [string, "null"], format: date-time, description: Null if it has not ended.}
                        text: {type: string}
                  warnings: {type: array, items: {type: string}, description: "Problems of the query, such as names that no event has."}
        default: {$ref: "#/components/responses/Failure"}
  /api/channels:
    get:
      operationId: listChannels
      summary: List notification channels
      description: Needs an admin key or an analyst. Secrets are not shown.
      responses:
        "200":
          description: Sorted by name.
          content:
            application/json:
              schema: {type: object, required: [channels], additionalProperties: false, properties: {channels: {type: array, items: {$ref: "#/components/schemas/Channel"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/channels/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    put:
      operationId: putChannel
      summary: Save a notification channel
      description: Needs an admin key.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ChannelChange"}}}}
      responses:
        "200":
          description: The channel.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Channel"}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteChannel
      summary: Delete a notification channel
      description: Needs an admin key. Fails with 409 `in_use` while alerts or reports use it.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/channels/{name}/test:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: testChannel
      summary: Send a test message
      description: Needs an admin key. Responds when the message has arrived, or says why it has not.
      responses:
        "200":
          description: Delivered.
          content: {application/json: {schema: {type: object, required: [delivered], additionalProperties: false, properties: {delivered: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/collectors/settings:
    get:
      operationId: getCollectorSettings
      summary: Get what a collector needs
      description: "Needs a collect key, or an admin key. For `spoor collect`: hashes of the keys, schemas, the policy and its secrets. Send the ETag of the last response as If-None-Match."
      responses:
        "200":
          description: The settings.
          headers: {ETag: {schema: {type: string}}}
          content:
            application/json:
              schema:
                type: object
                required: [version, open, documents]
                additionalProperties: false
                properties:
                  version: {const: 1}
                  open: {type: boolean, description: "Requests need no key, because only the server's machine can reach it."}
                  documents:
                    type: array
                    items:
                      type: object
                      required: [kind, name, value, index]
                      additionalProperties: false
                      properties: {kind: {type: string}, name: {type: string}, value: {type: string, format: byte}, index: {type: integer}}
        "304": {description: The collector has them.}
        default: {$ref: "#/components/responses/Failure"}
  /api/topics:
    get:
      operationId: listTopics
      summary: List Kafka topics whose events are stored
      description: Needs an admin key.
      responses:
        "200":
          description: Sorted by name.
          content: {application/json: {schema: {type: object, required: [topics], additionalProperties: false, properties: {topics: {type: array, items: {$ref: "#/components/schemas/Topic"}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/topics/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    put:
      operationId: putTopic
      summary: Store the events of a Kafka topic
      description: "Needs an admin key. Leave out the URL to keep it and the password."
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                url: {type: string, description: "kafka://broker:9092/topic, with tls=true, user and mechanism as parameters."}
                password: {type: string}
                format: {type: string, description: "Product whose events the messages have, such as segment. Default: Spoor's own events."}
                mapping: {type: string, description: How to convert other messages. See the guide for imports.}
                fromStart: {type: boolean, description: Also read what is in the topic already.}
                paused: {type: boolean}
            examples: {shop: {value: {url: "kafka://broker:9092/shop-events"}}}
      responses:
        "200":
          description: The topic.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Topic"}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteTopic
      summary: Stop reading a Kafka topic
      description: Needs an admin key. Its events remain.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/destinations:
    get:
      operationId: listDestinations
      summary: List destinations
      description: Needs an admin key. Secrets are not shown.
      responses:
        "200":
          description: Sorted by name.
          content:
            application/json:
              schema: {type: object, required: [destinations], additionalProperties: false, properties: {destinations: {type: array, items: {$ref: "#/components/schemas/Destination"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/destinations/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getDestination
      summary: Show a destination and the events that it refused
      description: Needs an admin key.
      responses:
        "200": {description: The destination., content: {application/json: {schema: {$ref: "#/components/schemas/Destination"}}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putDestination
      summary: Save a destination
      description: Needs an admin key. A new destination gets the events from now on. For an existing one, leave out `url` and `secret` to keep them.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/DestinationChange"}}}}
      responses:
        "200":
          description: The destination.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Destination"}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteDestination
      summary: Delete a destination
      description: Needs an admin key.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/destinations/{name}/test:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: testDestination
      summary: Send a test event
      description: Needs an admin key. The event `spoor_test` is not stored. Responds when it has arrived, or says why it has not.
      responses:
        "200":
          description: Delivered.
          content: {application/json: {schema: {type: object, required: [delivered], additionalProperties: false, properties: {delivered: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/destinations/{name}/replay:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: replayDestination
      summary: Send events again
      description: "Needs an admin key. With `since`, all events received since then; new ones follow after them. With `failed`, those that the destination refused."
      requestBody:
        required: true
        content:
          application/json:
            schema: {type: object, additionalProperties: false, properties: {since: {type: string, format: date-time}, failed: {type: boolean}}}
      responses:
        "200":
          description: For `failed`, how many events arrived, and how many were refused again.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, additionalProperties: false, properties: {since: {type: string, format: date-time}, delivered: {type: integer}, failed: {type: integer}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/reports:
    get:
      operationId: listReports
      summary: List scheduled reports
      description: Needs an admin key or an analyst, because the reports have mail addresses.
      responses:
        "200":
          description: Sorted by name.
          content:
            application/json:
              schema: {type: object, required: [reports], additionalProperties: false, properties: {reports: {type: array, items: {$ref: "#/components/schemas/Report"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/reports/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getReport
      summary: Show a scheduled report
      description: Needs an admin key or an analyst.
      responses: &report
        "200":
          description: The report, and when it was sent.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Report"}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putReport
      summary: Save a scheduled report
      description: Needs an admin key or an analyst. People who have unsubscribed stay unsubscribed.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/ReportChange"}}}}
      responses: *report
    delete:
      operationId: deleteReport
      summary: Delete a scheduled report
      description: Needs an admin key or an analyst.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/reports/{name}/preview:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: previewReport
      summary: Show a report as its readers see it
      description: Needs a read key.
      parameters: [{name: report, in: query, description: "The report as JSON, as in `PUT`. Default: the saved one.", schema: {type: string}}]
      responses:
        "200": {description: The page., content: {text/html: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/reports/{name}/test:
    parameters: [{$ref: "#/components/parameters/name"}]
    post:
      operationId: testReport
      summary: Send a report now
      description: "Needs an admin key or an analyst. Without a body, it goes to all recipients. Responds when the report has arrived, or says why it has not."
      requestBody:
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                emails: {type: array, maxItems: 50, items: {type: string}, description: Send a test to these addresses instead.}
                channels: {type: array, maxItems: 50, items: {type: string}, description: Send a test to these channels instead.}
                report: {$ref: "#/components/schemas/ReportChange"}
            examples:
              test: {value: {emails: [ada@example.com]}}
      responses:
        "200":
          description: Sent.
          content: {application/json: {schema: {type: object, required: [sent], additionalProperties: false, properties: {sent: {type: integer, description: Number of messages.}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /unsubscribe:
    parameters:
      - {name: report, in: query, required: true, schema: {type: string}}
      - {name: to, in: query, required: true, schema: {type: string}}
      - {name: key, in: query, required: true, description: Signature of the link., schema: {type: string}}
    get:
      operationId: getUnsubscribe
      summary: Ask whether to unsubscribe from a report
      description: The page that the link in a mail opens. It changes nothing.
      security: [{}]
      responses: &unsubscribe
        "200": {description: The page., content: {text/html: {}}}
        "404": {description: "The page, which says that the link does not work.", content: {text/html: {}}}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: postUnsubscribe
      summary: Unsubscribe from a report
      description: Takes one reader off. Mail programs send this request for their own button (RFC 8058).
      security: [{}]
      requestBody: {content: {application/x-www-form-urlencoded: {schema: {type: object, properties: {undo: {type: string, description: Subscribe again.}}}}}}
      responses: *unsubscribe
  /api/analytics/{kind}:
    get:
      operationId: getAnalytics
      summary: Run a saved query
      description: Needs a read key.
      parameters:
        - {name: kind, in: path, required: true, schema: {enum: [funnel, retention, trend, sessions]}}
        - {name: name, in: query, required: true, schema: {type: string}}
        - {$ref: "#/components/parameters/explain"}
        - {$ref: "#/components/parameters/cache"}
      responses: *answered
  /api/sources:
    get:
      operationId: listSources
      summary: "Show which sources send events, and what was refused"
      description: "Needs a read key. Covers the requests to this node since it started."
      responses:
        "200":
          description: The sources by name, and the latest requests with a wrong key, a blocked origin or rejected events.
          content:
            application/json:
              schema:
                type: object
                required: [sources, refused]
                additionalProperties: false
                properties:
                  sources:
                    type: array
                    items:
                      type: object
                      required: [source, latest]
                      additionalProperties: false
                      properties:
                        source: {type: string}
                        latest: {type: string, format: date-time, description: When it last sent events.}
                        userAgent: {type: string, description: Of that request.}
                  refused:
                    type: array
                    maxItems: 100
                    description: The newest comes first.
                    items:
                      type: object
                      required: [time, count, code, message]
                      additionalProperties: false
                      properties:
                        time: {type: string, format: date-time}
                        count: {type: integer, minimum: 1, description: Equal ones in a row.}
                        source: {type: string, description: Source of the write key. Absent if the key is unknown.}
                        code: {type: string}
                        message: {type: string}
                        origin: {type: string, description: Website that sent the events.}
                        key: {type: string, description: The first characters of an unknown key.}
                        address: {type: string, description: Address of the client.}
        default: {$ref: "#/components/responses/Failure"}
  /api/keys:
    get:
      operationId: listKeys
      summary: List keys
      description: Needs an admin key. The keys themselves are not stored.
      responses:
        "200":
          description: Sorted by name and age.
          content:
            application/json:
              schema:
                type: object
                required: [keys]
                properties:
                  keys: {type: array, items: {$ref: "#/components/schemas/Key"}}
                  warnings: {type: array, items: {type: string}}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: postKey
      summary: Create a key
      description: "Needs an admin key. The key is shown once. With rotate, creates a second key with the same name and permissions."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                name: {type: string, maxLength: 128, description: The default is SOURCE-KIND.}
                kind: {enum: [write, read, collect, admin]}
                source: {type: string, maxLength: 64, description: Source of the events that use this key.}
                origins: {type: array, maxItems: 64, items: {type: string, examples: ["https://*.shop.example"]}}
                events: {type: array, maxItems: 64, items: {type: string, maxLength: 256, examples: ["page_*"]}}
                rate: {type: number, minimum: 0, description: "Events per second for a write key, requests per second for others. 0 is unlimited."}
                address_rate: {type: number, minimum: 0, description: The same per client address.}
                server_side: {type: boolean, description: A write key that also evaluates server-side flags. Keep it secret.}
                verify_identity: {type: boolean, description: "A write key that accepts only signed user IDs: the ID, a dot, and the hexadecimal HMAC-SHA256 of the ID."}
                rotate: {type: string, description: Name of the key to rotate. Excludes all other fields but verify_identity.}
      responses:
        "200":
          description: The key is active.
          content:
            application/json:
              schema:
                allOf: [{$ref: "#/components/schemas/Key"}, {required: [key], properties: {key: {type: string, pattern: "^spoor_[wrac]_[A-Za-z0-9_-]{43}$"}}}]
        default: {$ref: "#/components/responses/Failure"}
  /api/keys/{id}:
    delete:
      operationId: deleteKey
      summary: Revoke a key
      description: Needs an admin key. Other nodes reject the key as soon as they have applied the change.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "200": {description: Revoked., content: {application/json: {schema: {type: object, required: [revoked], properties: {revoked: {const: true}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/history/{name}:
    parameters: [{name: name, in: path, required: true, description: "The kind of setting, such as alert, board, flag, policy or role.", schema: {type: string}, examples: {alert: {value: alert}}}]
    get:
      operationId: getHistory
      summary: List the earlier versions of a setting
      description: Needs an admin key. Up to 50 versions, without secrets. The name of the policy is `current`.
      parameters: [{name: name, in: query, required: true, description: Name of the setting., schema: {type: string}, examples: {alert: {value: no-purchases}}}]
      responses:
        "200":
          description: The versions, the latest first.
          content:
            application/json:
              schema:
                type: object
                required: [versions]
                additionalProperties: false
                properties:
                  versions:
                    type: array
                    items:
                      type: object
                      required: [version, value]
                      additionalProperties: false
                      properties:
                        version: {type: integer}
                        value: {description: The setting as it was stored.}
                        replacedAt: {type: string, format: date-time}
                        replacedBy: {type: string}
        default: {$ref: "#/components/responses/Failure"}
  /api/audit:
    get:
      operationId: getAudit
      summary: Search the audit log
      description: "Needs an admin key. Who did what, when and from where. Records are returned as they are stored: the hash of a record is the SHA-256 of its text before `,\"hash\"`."
      parameters:
        - {name: q, in: query, description: "Text in the action, actor, object or address, or the ID of a user.", schema: {type: string}}
        - {name: actor, in: query, description: "ID or name of a key or person, or a kind of actor such as `unknown`.", schema: {type: string}}
        - {name: action, in: query, description: "Such as `dashboard.delete`, or `dashboard` for all actions on dashboards.", schema: {type: string}}
        - {name: object, in: query, description: Name or title., schema: {type: string}}
        - {name: user, in: query, description: ID of a user whose data somebody saw or changed., schema: {type: string}}
        - {name: address, in: query, description: Of the client., schema: {type: string}}
        - {name: outcome, in: query, schema: {enum: [ok, denied, failed]}}
        - {name: from, in: query, description: "Only from this time on: a date, an RFC 3339 time, or a duration before now such as `24h` or `7d`.", schema: {type: string}}
        - {name: to, in: query, description: Only before this time., schema: {type: string}}
        - {name: before, in: query, description: "Continue after a page: its `next`.", schema: {type: integer, minimum: 0}}
        - {name: after, in: query, description: "Return the oldest records first, beginning after this one. 0 is the start of the log.", schema: {type: integer, minimum: 0}}
        - {name: limit, in: query, schema: {type: integer, minimum: 1, maximum: 1000, default: 100}}
        - {name: users, in: query, description: "With `1`, `users` contains the IDs of the users in these records. It takes about a second for a million users.", schema: {enum: ["1"]}}
      responses:
        "200":
          description: Newest first.
          content:
            application/json:
              schema:
                type: object
                required: [records, next, members, users, first, last, head]
                additionalProperties: false
                properties:
                  records: {type: array, items: {$ref: "#/components/schemas/AuditRecord"}}
                  next: {type: integer, description: "Send it as `before` (or `after`) for the next page; 0 at the end."}
                  members: {type: object, additionalProperties: {type: string}, description: "Names of the members in these records, by ID."}
                  users: {type: object, additionalProperties: {type: string}}
                  first: {type: integer, description: Number of the oldest record that is kept.}
                  last: {type: integer, description: Number of the newest record.}
                  head: {type: string, description: "Hash of the newest record. Note it elsewhere to detect later that records were removed from the end."}
        default: {$ref: "#/components/responses/Failure"}
  /api/cluster:
    get:
      operationId: getCluster
      summary: Show the cluster
      description: "Needs a read key. Every node returns the leader's view, or its own if the leader does not respond."
      responses:
        "200": {description: The cluster., content: {application/json: {schema: {$ref: "#/components/schemas/Cluster"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/cluster/join:
    post:
      operationId: postClusterJoin
      summary: Add a node
      security: [{}]
      description: >-
        Called by `spoor serve --join` with an admin key or a token. The node gets a vote once it has caught up.
        409 if its id belongs to another disk.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [id, disk, address, formats]
              properties:
                id: {type: string, maxLength: 63}
                disk: {type: string, description: Id of the data directory., pattern: "^[0-9a-f]{32}$"}
                address: {type: string, description: "Address for other nodes, HOST:PORT."}
                http: {type: string, description: URL for clients.}
                version: {type: string}
                formats: {type: object, properties: {commands: {$ref: "#/components/schemas/Versions"}, segments: {$ref: "#/components/schemas/Versions"}}}
                voter: {type: boolean, default: true, description: Give it a vote once it has caught up.}
                token: {type: string}
      responses:
        "200": {description: The node is a member., content: {application/json: {schema: {type: object, required: [cluster, leader], properties: {cluster: {type: string}, leader: {type: string}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/cluster/token:
    post:
      operationId: postClusterToken
      summary: Create a join token
      description: Needs an admin key. A token works once.
      requestBody:
        content:
          application/json:
            schema: {type: object, additionalProperties: false, properties: {seconds: {type: integer, minimum: 1, maximum: 604800, default: 3600}}}
      responses:
        "200": {description: The token. It is shown once., content: {application/json: {schema: {type: object, required: [token, expires], properties: {token: {type: string}, expires: {type: string, format: date-time}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/cluster/transfer:
    post:
      operationId: postClusterTransfer
      summary: Transfer leadership
      description: "Needs an admin key. To the named node, or the most up-to-date one. 409 if it is not up to date."
      requestBody:
        content:
          application/json:
            schema: {type: object, additionalProperties: false, properties: {to: {type: string}}}
      responses:
        "200": {description: Done., content: {application/json: {schema: {type: object, required: [transferred], properties: {transferred: {const: true}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/cluster/verify:
    post:
      operationId: postClusterVerify
      summary: Check that replicas are equal
      description: "Needs an admin key. Starts a check unless one is running, and returns the result of the last one. begin=0 only returns the result."
      parameters: [{name: begin, in: query, schema: {const: "0"}}]
      responses:
        "200": {description: The last result., content: {application/json: {schema: {type: object, required: [running], properties: {running: {type: boolean}, error: {type: string}, last: {type: object, required: [index, time, equal, nodes, partitions], properties: {index: {type: integer}, time: {type: string, format: date-time}, equal: {type: boolean}, nodes: {type: array, items: {type: object}}, partitions: {type: array, items: {type: object}}}}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/cluster/nodes/{id}:
    delete:
      operationId: deleteClusterNode
      summary: Remove a node
      description: "Needs an admin key. Its id cannot be used again. 409 if too few voting nodes would remain, unless force=1."
      parameters:
        - {name: id, in: path, required: true, schema: {type: string}}
        - {name: force, in: query, schema: {const: "1"}}
      responses:
        "200": {description: Removed., content: {application/json: {schema: {type: object, required: [removed], properties: {removed: {type: string}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/cluster/nodes/{id}/promote:
    post:
      operationId: postClusterPromote
      summary: Give a node a vote
      description: Needs an admin key. Takes effect once the node has caught up.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "200": {description: The node's vote., content: {application/json: {schema: {$ref: "#/components/schemas/Vote"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/cluster/nodes/{id}/demote:
    post:
      operationId: postClusterDemote
      summary: Remove a node's vote
      description: Needs an admin key. The node continues to replicate.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "200": {description: The node's vote., content: {application/json: {schema: {$ref: "#/components/schemas/Vote"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/admin/doctor:
    get:
      operationId: getDoctor
      summary: "Check disk, clock, permissions, limits, proxy and access"
      description: Needs an admin key. Behind a proxy, call it through the proxy.
      responses:
        "200":
          description: The findings.
          content:
            application/json:
              schema:
                type: object
                required: [checks]
                additionalProperties: false
                properties:
                  checks:
                    type: array
                    items:
                      type: object
                      required: [name, status, message]
                      additionalProperties: false
                      properties:
                        name: {type: string}
                        status: {enum: [ok, warning, problem]}
                        message: {type: string}
                        fix: {type: string, description: What to do.}
        default: {$ref: "#/components/responses/Failure"}
  /api/admin/pprof/{kind}:
    get:
      operationId: getPprof
      summary: Profile the server
      description: Needs an admin key of the default project. Shows what uses memory or CPU in this process. A profile has the names of functions, and none of your data.
      parameters:
        - {name: kind, in: path, required: true, schema: {enum: [heap, cpu, goroutine]}}
        - {name: seconds, in: query, description: "How long to record a CPU profile: 10 by default, 60 at most.", schema: {type: integer, minimum: 1, maximum: 60, default: 10}}
      responses:
        "200": {description: "The profile, for go tool pprof.", content: {application/octet-stream: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/admin/flush:
    post:
      operationId: postFlush
      summary: Flush the memtable
      description: Needs an admin key.
      responses:
        "200": {description: Done., content: {application/json: {schema: {type: object, required: [flushed], properties: {flushed: {const: true}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/admin/compact:
    post:
      operationId: postCompact
      summary: Compact all segments
      description: Needs an admin key.
      responses:
        "200": {description: Done., content: {application/json: {schema: {type: object, required: [compacted], properties: {compacted: {const: true}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/admin/verify:
    post:
      operationId: postVerify
      summary: Verify the data
      description: >-
        Needs an admin key. Reads every byte of segments, log and snapshots while the server runs. With grep,
        searches for texts instead, for example to prove that deleted data is gone. Only one verification or
        backup runs at a time; a second one gets 429.
      requestBody:
        required: false
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                grep: {type: array, minItems: 1, maxItems: 100, items: {type: string, minLength: 1, maxLength: 1024}}
            examples: {grep: {value: {grep: [ada@example.com]}}}
      responses:
        "200":
          description: >-
            One progress object per second, then the result or an error. The data is good if `problems` is
            empty. Texts are gone if `places` and `undecoded` are empty.
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - {$ref: "#/components/schemas/Progress"}
                  - {type: object, required: [result], additionalProperties: false, properties: {result: {$ref: "#/components/schemas/VerifyReport"}}}
                  - {type: object, required: [result], additionalProperties: false, properties: {result: {$ref: "#/components/schemas/GrepReport"}}}
                  - {$ref: "#/components/schemas/Failure"}
        default: {$ref: "#/components/responses/Failure"}
  /api/exports:
    get:
      operationId: listExports
      summary: List exports
      description: Needs a read key. 409 without an archive.
      responses:
        "200":
          description: Sorted by name.
          content:
            application/json:
              schema:
                type: object
                required: [exports]
                additionalProperties: false
                properties: {exports: {type: array, items: {$ref: "#/components/schemas/Export"}}}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: createExport
      summary: Create an export in the archive
      description: >-
        Needs an admin key. The leader writes one file per day or hour, and continues after a restart. Deletions
        also apply to these files. Repeating the call has no effect; a different export with the same name gets
        409.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [name]
              properties:
                name: {type: string, minLength: 1, maxLength: 100, pattern: "^[A-Za-z0-9_-][A-Za-z0-9_.-]*$", examples: [may]}
                from: {type: string, description: Date or time. The default is the first day with events.}
                to: {type: string, description: "Date or time. The default is now, or with every, never."}
                every: {enum: [day, hour, ""], description: "Repeat for each day or hour. Without it, export once."}
                window: {type: integer, minimum: 1, maximum: 366, description: Periods per file.}
                delay: {type: string, description: "Time to wait after a period ends, such as 30m. The default is 6h for days and 15m for hours."}
                late: {type: boolean, description: "Write a file again, under a new name, when more events of its period arrive; at most once an hour."}
                format: {enum: [ndjson, csv, parquet, ""]}
                where: {type: string}
                events: {type: array, maxItems: 1000, items: {type: string}}
                columns: {type: array, maxItems: 1000, items: {type: string}}
      responses: &rawExport
        "200":
          description: The export and its progress.
          content: {application/json: {schema: {$ref: "#/components/schemas/Export"}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/exports/{name}:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 128}}
    get:
      operationId: getExport
      summary: Show an export
      description: Needs a read key.
      responses: *rawExport
    delete:
      operationId: removeExport
      summary: Delete an export and its files
      description: "Needs an admin key. The state is `removing` until the files are deleted."
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses: *rawExport
  /api/exports/{name}/cancel:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 128}}
    post:
      operationId: cancelExport
      summary: Cancel an export
      description: "Needs an admin key. The files stay, and deletions still apply to them. Create the same export again to continue."
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses: *rawExport
  /api/imports:
    get:
      operationId: listImports
      summary: List imports of files
      description: Needs an admin key. Imports of the dashboard, the latest first. They are kept for a day, or until a restart.
      responses:
        "200":
          description: The imports.
          content:
            application/json:
              schema:
                type: object
                required: [imports]
                additionalProperties: false
                properties: {imports: {type: array, items: {$ref: "#/components/schemas/Import"}}}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: createImport
      summary: Announce a file to import
      description: >-
        Needs an admin key. Then send the content in pieces, look at a preview, and start the import. The command
        `spoor import` needs none of this.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              required: [name, size]
              properties:
                name: {type: string, minLength: 1, maxLength: 255, examples: [orders.csv]}
                size: {type: integer, minimum: 1, description: In bytes.}
      responses: &import
        "200":
          description: The import and its progress.
          content: {application/json: {schema: {$ref: "#/components/schemas/Import"}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/imports/sample:
    post:
      operationId: importSampleData
      summary: Load sample data
      description: >-
        Needs an admin key. Imports 20,000 generated events of an online shop from the last 30 days. They have the source
        `spoor-sample-data`. To remove them, delete events where `source = "spoor-sample-data"`.
      responses: *import
  /api/imports/{id}:
    parameters: &importID
      - {name: id, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 128}}
    get:
      operationId: getImport
      summary: Show an import
      description: Needs an admin key.
      responses: *import
    delete:
      operationId: removeImport
      summary: Remove an import and its file
      description: Needs an admin key. Cancels it if it runs. Events that are already stored stay.
      responses:
        "200":
          description: Removed.
          content:
            application/json:
              schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {type: boolean}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/imports/{id}/content:
    parameters:
      - {name: id, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 128}}
      - {name: offset, in: query, required: true, schema: {type: integer, minimum: 0}, description: Where the piece starts in the file.}
    put:
      operationId: putImportContent
      summary: Send a piece of a file
      description: Needs an admin key. At most 16 MiB. Send the pieces in order; it is safe to repeat one.
      requestBody: {required: true, content: {application/octet-stream: {schema: {}}}}
      responses: *import
  /api/imports/{id}/preview:
    parameters: *importID
    post:
      operationId: previewImport
      summary: Show how a file would be imported
      description: >-
        Needs an admin key. Reads the first 10,000 records and stores nothing. Without settings, the response has the
        recognized format and a guess of the mapping.
      requestBody: &importSettings
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                from: {type: string, description: "The format, as in `spoor import --from`. Default: recognized."}
                mapping: {type: [object, "null"], description: The same settings as in the mapping file of `spoor import`.}
      responses:
        "200":
          description: The first events as they would be stored, and the rejected records.
          content:
            application/json:
              schema:
                type: object
                required: [format, product, fields, files]
                properties:
                  format: {enum: [ndjson, csv, parquet]}
                  product: {type: string, description: "The product that wrote the file, `spoor` for Spoor's own events, or empty if the file needs a mapping."}
                  fields: {type: array, items: {type: object}, description: Fields of the records with examples.}
                  mapping: {type: object, description: A guess for files that need a mapping.}
                  files: {type: integer, description: Files in a ZIP file. The preview shows the first one.}
                  preview: {type: object}
                  problem: {type: string, description: Why there is no preview.}
        default: {$ref: "#/components/responses/Failure"}
  /api/imports/{id}/start:
    parameters: *importID
    post:
      operationId: startImport
      summary: Import a file
      description: Needs an admin key. The import runs on the server. Importing the same file again stores nothing twice.
      requestBody: *importSettings
      responses: *import
  /api/imports/{id}/cancel:
    parameters: *importID
    post:
      operationId: cancelImport
      summary: Stop an import
      description: Needs an admin key. Events that are already stored stay. You can start it again.
      responses: *import
  /api/imports/{id}/rejects:
    parameters: *importID
    get:
      operationId: getImportRejects
      summary: Download the rejected records
      description: Needs an admin key. With their lines and reasons, at most 32 MiB.
      responses:
        "200": {description: The records., content: {text/csv: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/jobs:
    get:
      operationId: listJobs
      summary: List jobs
      description: >-
        Needs a read key. Replays, exports, backups, verifications and compactions of this node. Running jobs
        come first. The last 100 are kept until a restart.
      responses:
        "200":
          description: Jobs with progress and remaining time.
          content:
            application/json:
              schema:
                type: object
                required: [jobs]
                additionalProperties: false
                properties: {jobs: {type: array, items: {$ref: "#/components/schemas/Job"}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/jobs/{id}:
    parameters:
      - {name: id, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 128}}
    get:
      operationId: getJob
      summary: Show a job
      description: Needs a read key.
      responses: &job
        "200":
          description: The job.
          content: {application/json: {schema: {$ref: "#/components/schemas/Job"}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: reportJob
      summary: Report the progress of an external job
      description: >-
        Needs an admin key. For commands such as `spoor replay`, about once per second. After a minute without a
        report, the job is shown as silent. The state `canceling` in the response asks the command to stop.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [kind, unit]
              additionalProperties: false
              properties:
                kind: {type: string, minLength: 1, maxLength: 500}
                name: {type: string, maxLength: 500}
                unit: {enum: [events, bytes, files]}
                state: {enum: [running, done, failed, canceled], default: running}
                done: {type: integer, minimum: 0}
                total: {type: integer, minimum: 0, description: "0 if unknown."}
                error: {type: string, maxLength: 500}
      responses: *job
    delete:
      operationId: cancelJob
      summary: Cancel a job
      description: Needs an admin key. An external job stops at its next report.
      responses: *job
  /api/raw:
    get:
      operationId: getRaw
      summary: Show the archive
      description: Needs a read key. 404 without an archive.
      responses:
        "200":
          description: The state on this node. Only the leader writes the archive.
          content:
            application/json:
              schema:
                type: object
                required: [place, leads, days, files, events, bytes, lagSeconds, uploaded, erasures, erasing, failures, local]
                additionalProperties: false
                properties:
                  place: {type: string}
                  leads: {type: boolean, description: This node writes the archive.}
                  days: {type: integer}
                  files: {type: integer}
                  events: {type: integer}
                  bytes: {type: integer}
                  lastDay: {type: string, description: The latest day that is sealed.}
                  lagSeconds: {type: number, description: Seconds since the archive had all events.}
                  uploaded: {type: integer, description: Files written since this server started.}
                  erasures: {type: integer, description: Deletions up to this log index are complete.}
                  erasing: {type: boolean, description: Deletions are pending.}
                  round: {type: string}
                  error: {type: string, description: Error of the last run. Spoor retries.}
                  failures: {type: integer, description: Failed runs since the last successful one.}
                  local:
                    type: object
                    description: Data of this node that moved to object storage.
                    required: [localDays, files, bytes, stubBytes, events, erasing, failedRounds, cacheBytes, cacheLimit, cacheHits, cacheMisses, readBytes, writtenBytes, requests, failures]
                    additionalProperties: false
                    properties:
                      place: {type: string}
                      localDays: {type: integer, description: Days that events stay on the local disk. 0 is all.}
                      files: {type: integer, description: Segments in object storage.}
                      bytes: {type: integer}
                      stubBytes: {type: integer, description: Size of their local placeholders.}
                      events: {type: integer}
                      erasing: {type: integer, description: Segments that still hold deleted data.}
                      firstDay: {type: string, format: date}
                      lastDay: {type: string, format: date}
                      round: {type: string, format: date-time, description: Time of the last run.}
                      error: {type: string, description: Error of the last run. Spoor retries.}
                      failedRounds: {type: integer, description: Failed runs since the last successful one.}
                      cacheBytes: {type: integer}
                      cacheLimit: {type: integer}
                      cacheHits: {type: integer}
                      cacheMisses: {type: integer}
                      readBytes: {type: integer, description: "From object storage, since this server started."}
                      writtenBytes: {type: integer}
                      requests: {type: integer, description: Reads from object storage.}
                      failures: {type: integer, description: Failed reads.}
                      away: {type: string, description: Why the last read failed.}
        default: {$ref: "#/components/responses/Failure"}
  /iceberg/v1/config:
    get:
      operationId: getIcebergConfig
      summary: Show the settings of the Iceberg catalog
      description: Needs a read key. Spoor is a read-only Iceberg REST catalog with the table spoor.events, which is the archive.
      responses:
        "200":
          description: As the Iceberg REST catalog API says.
          content:
            application/json:
              schema: {type: object, required: [defaults, overrides, endpoints], properties: {endpoints: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Failure"}
  /iceberg/v1/namespaces:
    get:
      operationId: getIcebergNamespaces
      summary: List the namespaces of the Iceberg catalog
      description: Needs a read key.
      parameters:
        - {name: parent, in: query, description: List the namespaces inside this one. There are none., schema: {type: string}}
      responses:
        "200":
          description: As the Iceberg REST catalog API says.
          content:
            application/json:
              schema: {type: object, required: [namespaces], properties: {namespaces: {type: array, items: {type: array, items: {type: string}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /iceberg/v1/namespaces/spoor:
    get:
      operationId: getIcebergNamespace
      summary: Show the namespace of the Iceberg catalog
      description: Needs a read key.
      responses:
        "200":
          description: As the Iceberg REST catalog API says.
          content:
            application/json:
              schema: {type: object, required: [namespace, properties], properties: {namespace: {type: array, items: {type: string}}}}
        default: {$ref: "#/components/responses/Failure"}
  /iceberg/v1/namespaces/spoor/tables:
    get:
      operationId: getIcebergTables
      summary: List the tables of the Iceberg catalog
      description: Needs a read key.
      responses:
        "200":
          description: As the Iceberg REST catalog API says.
          content:
            application/json:
              schema: {type: object, required: [identifiers], properties: {identifiers: {type: array, items: {type: object, properties: {namespace: {type: array, items: {type: string}}, name: {type: string}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /iceberg/v1/namespaces/spoor/tables/{name}:
    parameters:
      - {name: name, in: path, required: true, schema: {type: string}, description: "events, people, identity, sessions or dead_letters."}
    get:
      operationId: getIcebergTable
      summary: Show the metadata of an Iceberg table
      description: Needs a read key. 404 without an archive.
      responses:
        "200":
          description: As the Iceberg REST catalog API says.
          content:
            application/json:
              schema: {type: object, required: [metadata-location, metadata], properties: {metadata-location: {type: string, description: File with the metadata.}, metadata: {type: object}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/admin/replay:
    post:
      operationId: replayEvents
      summary: Replay events
      description: >-
        Needs an admin key. One event per line, as exported, with its receivedAt and source. Schemas and
        redaction are not applied again. Duplicates, deleted users and the retention period count as usual.
      requestBody: &replayed
        required: true
        content: {application/x-ndjson: {schema: {type: string}}}
      responses: &wasReplayed
        "200":
          description: The result.
          content:
            application/json:
              schema:
                type: object
                required: [accepted, duplicates, rejected]
                additionalProperties: false
                properties:
                  accepted: {type: integer}
                  duplicates: {type: integer}
                  rejected:
                    type: array
                    items:
                      type: object
                      required: [index, code, message]
                      additionalProperties: false
                      properties: {index: {type: integer}, code: {type: string}, message: {type: string}}
        default: {$ref: "#/components/responses/Failure"}
  /api/admin/replay/persons:
    post:
      operationId: replayPersons
      summary: Replay identify calls
      description: Needs an admin key. One identify call per line. Existing traits win.
      requestBody: *replayed
      responses: *wasReplayed
  /api/admin/replay/governance:
    post:
      operationId: replayGovernance
      summary: Restore settings
      description: >-
        Needs an admin key. One object per line, as stored in the archive: schemas, policy, queries, boards,
        keys, deleted ids, dead letters and retention. What the server already has is kept and counts as a
        duplicate.
      requestBody: *replayed
      responses: *wasReplayed
  /api/admin/backup:
    post:
      operationId: postBackup
      summary: Back up
      description: "Needs an admin key. In the default project, the backup includes all other projects. 409 if the server has no backup directory, or the directory contains something else."
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name]
              additionalProperties: false
              properties:
                name: {type: string, minLength: 1, maxLength: 128, description: Name of a directory below --backup-dir., examples: [nightly]}
      responses:
        "200":
          description: "One progress object per second, then the result or an error."
          content:
            application/x-ndjson:
              schema:
                oneOf:
                  - {$ref: "#/components/schemas/Progress"}
                  - {type: object, required: [result], additionalProperties: false, properties: {result: {$ref: "#/components/schemas/BackupReport"}}}
                  - {$ref: "#/components/schemas/Failure"}
        default: {$ref: "#/components/responses/Failure"}
  /api/session:
    get:
      operationId: getSession
      summary: Show the current session
      security: [{}]
      responses: &session
        "200": {description: The session., content: {application/json: {schema: {$ref: "#/components/schemas/Session"}}}}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: openSession
      summary: Sign in
      description: >-
        For the dashboard. Needs the email address and password of a member, a passkey, the token of an invitation, or a read or admin key. Sets a cookie that
        replaces the key in requests with the header `X-Spoor-Session: 1`, which this request needs, too. The session ends after 7 days, or when
        the account or key is removed. With a key, it also ends when the server restarts.
      security: [{}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                email: {type: string}
                password: {type: string}
                code: {type: string, description: "Of two-factor authentication, or a recovery code. Without it, the error code_needed asks for it."}
                passkey: {type: object, description: "What `navigator.credentials.get` returned for the options of POST /api/session/passkey, alone or as second factor."}
                invitation:
                  type: object
                  required: [token, password]
                  additionalProperties: false
                  properties:
                    token: {type: string}
                    email: {type: string, description: Only if the invitation has none.}
                    name: {type: string, maxLength: 100}
                    password: {type: string, minLength: 10}
                key: {type: string, description: A read or admin key. Excludes the other fields.}
      responses: *session
    delete:
      operationId: closeSession
      summary: Sign out
      security: [{}]
      responses:
        "200": {description: Done., content: {application/json: {schema: {type: object, required: [closed], additionalProperties: false, properties: {closed: {const: true}, next: {type: string, description: Where to sign out at the identity provider.}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/session/provider:
    get:
      operationId: startProvider
      summary: Sign in at the identity provider
      security: [{}]
      responses:
        "302": {description: "To the provider, or to the dashboard with the problem."}
        default: {$ref: "#/components/responses/Failure"}
  /api/session/callback:
    get:
      operationId: finishProvider
      summary: Return from the identity provider
      security: [{}]
      parameters:
        - {name: state, in: query, schema: {type: string}}
        - {name: code, in: query, schema: {type: string}}
        - {name: error, in: query, schema: {type: string}}
      responses:
        "302": {description: "To the dashboard, with a session or the problem."}
        default: {$ref: "#/components/responses/Failure"}
  /api/session/passkey:
    post:
      operationId: startPasskey
      summary: Begin to sign in with a passkey
      description: Without an email address, the passkey replaces the password. With one, it is the second factor, and the password must be right.
      security: [{}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {email: {type: string}, password: {type: string}}}}}
      responses: &passkey
        "200":
          description: "For the browser (WebAuthn). Valid for 5 minutes."
          content: {application/json: {schema: {type: object, required: [publicKey], properties: {publicKey: {type: object}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/session/invitation:
    post:
      operationId: showInvitation
      summary: Show who an invitation is for
      security: [{}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [token], additionalProperties: false, properties: {token: {type: string}}}}}
      responses:
        "200":
          description: The invitation.
          content:
            application/json:
              schema:
                type: object
                required: [email, by, reset]
                additionalProperties: false
                properties:
                  email: {type: string, description: Empty if the new member chooses it.}
                  by: {type: string, description: Who invited.}
                  reset: {type: boolean, description: It sets a new password for an existing account.}
        default: {$ref: "#/components/responses/Failure"}
  /api/members:
    get:
      operationId: listMembers
      summary: List members and open invitations
      description: Needs an admin key.
      responses:
        "200":
          description: Members by name.
          content:
            application/json:
              schema:
                type: object
                required: [members, invitations, roles]
                additionalProperties: false
                properties:
                  roles: {type: array, description: Custom roles., items: {$ref: "#/components/schemas/Role"}}
                  members: {type: array, items: {$ref: "#/components/schemas/Member"}}
                  invitations: {type: array, items: {$ref: "#/components/schemas/Invitation"}}
                  left_behind: {$ref: "#/components/schemas/LeftBehind"}
        default: {$ref: "#/components/responses/Failure"}
  /api/members/{id}:
    parameters: [{name: id, in: path, required: true, schema: {type: string}}]
    put:
      operationId: putMember
      summary: Change a member
      description: Needs an admin key. Only owners can change owners.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                name: {type: string, maxLength: 100}
                role: {$ref: "#/components/schemas/MemberRole"}
                disabled: {type: boolean, description: The member cannot sign in.}
                provider: {const: false, description: "The account no longer belongs to a person at the identity provider. The next one with its address gets it."}
      responses:
        "200": {description: The member., content: {application/json: {schema: {$ref: "#/components/schemas/Member"}}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteMember
      summary: Delete an account
      description: Needs an admin key. Dashboards and saved queries of the member stay. Reports no longer go to the address, and links that the member made for invitations and new passwords end.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200": {description: Deleted., content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}, left_behind: {$ref: "#/components/schemas/LeftBehind"}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/members/{id}/reset:
    post:
      operationId: resetMember
      summary: Create a link for a new password
      description: Needs an admin key. The token works once, for 24 hours, at `/#/join?token=TOKEN`.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      requestBody:
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {two_factor_off: {type: boolean, description: Also turn off two-factor authentication.}}}}}
      responses: &invited
        "200":
          description: The token is in this response only.
          content:
            application/json:
              schema: {allOf: [{$ref: "#/components/schemas/Invitation"}, {required: [token], properties: {token: {type: string}}}]}
        default: {$ref: "#/components/responses/Failure"}
  /api/users/{id}/copy:
    get:
      operationId: getUserCopy
      summary: Download all data of a user
      description: Needs an admin key. For requests of people who want to see their data.
      parameters: [{$ref: "#/components/parameters/user"}]
      responses:
        "200": {description: "A ZIP file with the profile, the consent and all events.", content: {application/zip: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/privacy/requests:
    get:
      operationId: listPrivacyRequests
      summary: List the requests of people about their data
      description: Needs an admin key.
      responses:
        "200":
          description: Open requests first, by their deadline.
          content: {application/json: {schema: {type: object, required: [requests], additionalProperties: false, properties: {requests: {type: array, items: {$ref: "#/components/schemas/PrivacyRequest"}}}}}}
        default: {$ref: "#/components/responses/Failure"}
    post:
      operationId: postPrivacyRequest
      summary: Record a request of a person
      description: Needs an admin key. It is due a month after it was received.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [kind, user]
              additionalProperties: false
              properties:
                kind: {enum: [access, correction, deletion, objection, restriction]}
                user: {type: string, description: ID of the user.}
                reference: {type: string, description: "Number of the request elsewhere. It stays after a deletion, so it must not name the person."}
                received: {type: string, format: date-time, description: Now by default.}
      responses:
        "200": {description: The request., content: {application/json: {schema: {$ref: "#/components/schemas/PrivacyRequest"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/privacy/requests/{id}/finish:
    post:
      operationId: finishPrivacyRequest
      summary: Finish or refuse a request
      description: Needs an admin key. **Deletes the user** of a deletion request, like `DELETE /api/users/{id}`. What other requests ask for is done before.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      requestBody:
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {refuse: {type: boolean}, note: {type: string, description: What was done. Required to refuse.}}}}}
      responses:
        "200": {description: The request., content: {application/json: {schema: {$ref: "#/components/schemas/PrivacyRequest"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/privacy/requests/{id}/certificate:
    get:
      operationId: getPrivacyCertificate
      summary: Certify a deletion
      description: Needs an admin key. 409 until the data has left all files.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "200":
          description: What was deleted where, as text and as a JSON Web Signature.
          content: {application/json: {schema: {type: object, required: [certificate, signature], additionalProperties: false, properties: {certificate: {type: object}, signature: {type: string}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/privacy/key:
    get:
      operationId: getPrivacyKey
      summary: Show the public key of the certificates
      description: Needs an admin key.
      responses:
        "200": {description: An Ed25519 key in hexadecimal., content: {application/json: {schema: {type: object, required: [public_key], additionalProperties: false, properties: {public_key: {type: string}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/privacy/scan:
    get:
      operationId: scanForPersonalData
      summary: Find properties with personal data
      description: Needs an admin key. Looks at a sample of the values of each property.
      responses:
        "200":
          description: Properties to redact or to justify.
          content:
            application/json:
              schema:
                type: object
                required: [findings]
                additionalProperties: false
                properties:
                  findings:
                    type: array
                    items:
                      type: object
                      required: [field, class, share]
                      additionalProperties: false
                      properties:
                        field: {type: string}
                        class: {type: string, description: "email, phone, card, iban, jwt, or keys if only the name suggests it."}
                        share: {type: number, description: Of the events that have the property.}
        default: {$ref: "#/components/responses/Failure"}
  /api/projects:
    get:
      operationId: listProjects
      summary: List the projects that one can use
      description: For members who are signed in, and for keys. Everything of the project NAME is below `/p/NAME/`, for example `/p/NAME/api/events`.
      security: [{}]
      responses:
        "200":
          description: The projects.
          content:
            application/json:
              schema:
                type: object
                required: [default, projects]
                additionalProperties: false
                properties:
                  default: {type: boolean, description: The default project is one of them.}
                  projects: {type: array, items: {$ref: "#/components/schemas/Project"}}
        default: {$ref: "#/components/responses/Failure"}
  /api/projects/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    put:
      operationId: putProject
      summary: Create a project, or change its title
      description: Needs an admin key of the default project.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {title: {type: string, maxLength: 100}}}}}
      responses:
        "200": {description: The project., content: {application/json: {schema: {$ref: "#/components/schemas/Project"}}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteProject
      summary: Delete a project
      description: Needs an admin key of the default project. The data stays on the disk.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200": {description: Deleted., content: {application/json: {schema: {type: object, required: [kept_in], additionalProperties: false, properties: {kept_in: {type: string, description: Directory with its data.}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/roles/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    put:
      operationId: putRole
      summary: Create or change a custom role
      description: >-
        Needs an admin key. The role is that of a viewer who sees neither these properties nor single people and events.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, required: [hidden], additionalProperties: false, properties: {hidden: {type: array, maxItems: 200, items: {type: string, examples: [email, user.phone]}}, min_persons: {type: integer, minimum: 0, maximum: 1000000, description: "Hides numbers about fewer persons. 0 shows all."}}}}}
      responses:
        "200": {description: The role., content: {application/json: {schema: {$ref: "#/components/schemas/Role"}}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteRole
      summary: Delete a custom role
      description: Needs an admin key. 409 if a member has it.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200": {description: Deleted., content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/invitations:
    post:
      operationId: invite
      summary: Invite somebody
      description: Needs an admin key. The token works once, for 7 days, at `/#/join?token=TOKEN`. Replaces an earlier invitation of the address.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [email, role]
              additionalProperties: false
              properties:
                email: {type: string}
                role: {$ref: "#/components/schemas/MemberRole"}
      responses: *invited
  /api/invitations/{id}:
    delete:
      operationId: deleteInvitation
      summary: Revoke an invitation
      description: Needs an admin key.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "200": {description: Revoked., content: {application/json: {schema: {type: object, required: [revoked], additionalProperties: false, properties: {revoked: {const: true}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/account:
    get:
      operationId: getAccount
      summary: Show one's own account
      description: Needs a member who is signed in. A key has no account.
      responses:
        "200":
          description: The account.
          content:
            application/json:
              schema:
                allOf:
                  - $ref: "#/components/schemas/Member"
                  - required: [has_password, passkeys, sessions]
                    properties:
                      has_password: {type: boolean}
                      passkeys: {type: array, items: {$ref: "#/components/schemas/Passkey"}}
                      sessions:
                        type: array
                        items:
                          type: object
                          required: [id, created, browser, address, current]
                          additionalProperties: false
                          properties:
                            id: {type: string}
                            created: {type: string, format: date-time}
                            browser: {type: string, description: User-Agent.}
                            address: {type: string}
                            current: {type: boolean}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putAccount
      summary: Change one's own name or password
      description: Needs a member who is signed in. A new password signs out all other browsers.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              additionalProperties: false
              properties:
                name: {type: string, maxLength: 100}
                password: {type: string, description: The present one. Needed for a new one.}
                new_password: {type: string, minLength: 10}
      responses:
        "200": {description: The account., content: {application/json: {schema: {$ref: "#/components/schemas/Member"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/account/two-factor:
    post:
      operationId: startTwoFactor
      summary: Start to turn on two-factor authentication
      description: Needs a member who is signed in. Nothing changes until a code confirms the secret.
      responses:
        "200":
          description: The secret for an authenticator app.
          content:
            application/json:
              schema:
                type: object
                required: [secret, url, picture]
                additionalProperties: false
                properties:
                  secret: {type: string}
                  url: {type: string, description: "otpauth://..."}
                  picture: {type: string, description: The URL as a QR code in a data URL.}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: confirmTwoFactor
      summary: Turn on two-factor authentication
      description: Needs a member who is signed in.
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {code: {type: string, examples: ["123456"]}, passkeys: {type: boolean, description: Use the passkeys of the account instead of an authenticator app.}}}}}
      responses:
        "200":
          description: Codes for the case that the device is lost. Each works once. They are in this response only.
          content: {application/json: {schema: {type: object, required: [recovery_codes], additionalProperties: false, properties: {recovery_codes: {type: array, items: {type: string}}}}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: stopTwoFactor
      summary: Turn off two-factor authentication
      description: Needs a member who is signed in.
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {password: {type: string}}}}}
      responses:
        "200": {description: Off., content: {application/json: {schema: {type: object, required: [two_factor], additionalProperties: false, properties: {two_factor: {const: false}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/account/passkeys:
    post:
      operationId: createPasskey
      summary: Begin to create a passkey
      description: Needs a member who is signed in, and the password if there is one.
      requestBody:
        required: true
        content: {application/json: {schema: {type: object, additionalProperties: false, properties: {password: {type: string}}}}}
      responses: *passkey
    put:
      operationId: addPasskey
      summary: Add a passkey
      description: Needs a member who is signed in.
      requestBody:
        required: true
        content:
          application/json:
            schema:
              type: object
              required: [name, response]
              additionalProperties: false
              properties:
                name: {type: string, maxLength: 100, examples: [Laptop]}
                response: {type: object, description: "What `navigator.credentials.create` returned."}
      responses:
        "200": {description: The passkey., content: {application/json: {schema: {$ref: "#/components/schemas/Passkey"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/account/passkeys/{id}:
    delete:
      operationId: deletePasskey
      summary: Remove a passkey
      description: Needs a member who is signed in. 409 if two-factor authentication needs it.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "200": {description: Removed., content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/account/sessions/{id}:
    delete:
      operationId: deleteAccountSession
      summary: Sign out another browser
      description: Needs a member who is signed in.
      parameters: [{name: id, in: path, required: true, schema: {type: string}}]
      responses:
        "200": {description: Signed out., content: {application/json: {schema: {type: object, required: [closed], additionalProperties: false, properties: {closed: {const: true}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/metrics:
    get:
      operationId: listMetrics
      summary: List metrics
      description: Needs a read key. Metrics are queries with a name, whose latest values can be followed.
      responses:
        "200":
          description: Sorted by name.
          content:
            application/json:
              schema: {type: object, required: [metrics], additionalProperties: false, properties: {metrics: {type: array, items: {$ref: "#/components/schemas/Metric"}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/metrics/{name}:
    parameters: [{$ref: "#/components/parameters/name"}]
    get:
      operationId: getMetric
      summary: Show a metric with its latest windows
      description: Needs a read key.
      parameters:
        - {name: windows, in: query, description: How many windows to return., schema: {type: integer, minimum: 1, maximum: 500, default: 60}}
      responses:
        "200":
          description: The metric. The oldest window comes first, and the last one has not ended.
          content: {application/json: {schema: {$ref: "#/components/schemas/MetricWithWindows"}}}
        default: {$ref: "#/components/responses/Failure"}
    put:
      operationId: putMetric
      summary: Save a metric
      description: Needs an admin key or an analyst. The name has lower-case letters, digits and underscores. The history is there at once.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      requestBody: {required: true, content: {application/json: {schema: {$ref: "#/components/schemas/MetricChange"}}}}
      responses:
        "200":
          description: Saved.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {$ref: "#/components/schemas/Metric"}}}
        default: {$ref: "#/components/responses/Failure"}
    delete:
      operationId: deleteMetric
      summary: Delete a metric, but no events
      description: Needs an admin key or an analyst.
      parameters: [{$ref: "#/components/parameters/ifMatch"}]
      responses:
        "200":
          description: Deleted.
          headers: {X-Spoor-Index: {$ref: "#/components/headers/Index"}}
          content: {application/json: {schema: {type: object, required: [deleted], additionalProperties: false, properties: {deleted: {const: true}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /api/live/metrics:
    get:
      operationId: liveMetrics
      summary: Stream metrics as they change
      description: >-
        Needs a read key. Server-Sent Events of the type `metric`: first each metric with its last 60 windows, then the windows that have changed.
        A deleted metric has `deleted`. A client that is too slow misses values in between, but never the latest. The stream ends after 15 minutes;
        connect again.
      responses:
        "200": {description: The metrics., content: {text/event-stream: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /metrics/business:
    get:
      operationId: getBusinessMetrics
      summary: Saved metrics for Prometheus
      description: Needs a read key. Each metric has the value of its last window that has ended.
      responses:
        "200": {description: Text., content: {text/plain: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /metrics:
    get:
      operationId: getMetrics
      summary: Metrics for Prometheus
      description: Needs a read key.
      responses:
        "200": {description: Text., content: {text/plain: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /healthz:
    get:
      operationId: getHealth
      summary: Liveness
      security: [{}]
      responses:
        "200": {description: The process is running., content: {application/json: {schema: {type: object, required: [status], properties: {status: {const: ok}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /readyz:
    get:
      operationId: getReady
      summary: Readiness
      description: Also fails while writes have been waiting for a flush or compaction for 3 seconds.
      security: [{}]
      responses:
        "200": {description: The node serves reads and writes., content: {application/json: {schema: {type: object, required: [status], properties: {status: {const: ready}}}}}}
        default: {$ref: "#/components/responses/Failure"}
  /openapi.yaml:
    get:
      operationId: getOpenAPI
      summary: This API description
      security: [{}]
      responses:
        "200": {description: OpenAPI 3.1., content: {application/yaml: {}}}
        default: {$ref: "#/components/responses/Failure"}
  /s.js:
    get:
      operationId: getScript
      summary: The SDK for web pages
      description: >-
        Add it with `<script async src="https://HOST/s.js" data-write-key="KEY"></script>`. Change the path with
        `spoor serve --sdk-path`. Content-Location names an address that can be cached for a year.
      security: [{}]
      responses: &script
        "200":
          description: The script.
          headers:
            ETag: {schema: {type: string}}
            Content-Location: {schema: {type: string}}
          content: {text/javascript: {}}
        "304": {description: Not modified.}
        default: {$ref: "#/components/responses/Failure"}
  /s.{hash}.js:
    parameters: [{name: hash, in: path, required: true, description: Hash of the script., schema: {type: string}}]
    get: {operationId: getScriptByHash, summary: "The SDK for web pages, at an address that can be cached forever", security: [{}], responses: *script}
  /:
    get:
      operationId: getRoot
      summary: "The dashboard, or examples as text"
      security: [{}]
      responses:
        "200": {description: "HTML for browsers, text for others.", content: {text/plain: {}, text/html: {}}}
        "304": {description: Not modified.}
        default: {$ref: "#/components/responses/Failure"}
  /ui/app.js:
    get:
      operationId: getPageScript
      summary: The script of the page
      security: [{}]
      responses:
        "200": {description: The file., content: {text/javascript: {}}}
        "304": {description: Not modified.}
        default: {$ref: "#/components/responses/Failure"}
  /ui/chunks/{file}:
    parameters: [{name: file, in: path, required: true, description: The name contains a hash of the content., schema: {type: string}}]
    get:
      operationId: getPageChunk
      summary: A part of the dashboard's script that loads on demand
      security: [{}]
      responses:
        "200": {description: The file., content: {text/javascript: {}}}
        "304": {description: The client has it.}
        default: {$ref: "#/components/responses/Failure"}
  /ui/app.css:
    get:
      operationId: getPageStyle
      summary: The style of the page
      security: [{}]
      responses:
        "200": {description: The file., content: {text/css: {}}}
        "304": {description: Not modified.}
        default: {$ref: "#/components/responses/Failure"}
  /ui/icon.svg:
    get:
      operationId: getPageIcon
      summary: The dashboard's icon
      security: [{}]
      responses:
        "200": {description: The file., content: {image/svg+xml: {}}}
        "304": {description: Not modified.}
        default: {$ref: "#/components/responses/Failure"}
components:
  securitySchemes:
    bearer: {type: http, scheme: bearer, description: "Authorization: Bearer KEY"}
    basic: {type: http, scheme: basic, description: The key as user name. The password is ignored.}
    writeKeyHeader: {type: apiKey, in: header, name: X-Write-Key}
    apiKeyHeader: {type: apiKey, in: header, name: X-API-Key, description: "As OpenFeature's providers can send it."}
    writeKeyArgument: {type: apiKey, in: query, name: writeKey, description: "For beacons, which cannot set headers."}
  parameters:
    ifMatch:
      name: If-Match
      in: header
      description: >-
        The version that you have read: its ETag, or its `index` in double quotes. If somebody has changed it since, nothing is
        stored, and the response is 412 `changed`. `*` matches any version.
      schema: {type: string}
      examples: {seen: {value: '"42"'}}
    writeKey: {name: writeKey, in: query, description: "Write key, for clients that cannot set headers.", schema: {type: string}}
    explain: {name: explain, in: query, description: "1 shows how the query runs.", schema: {type: string}}
    cache: {name: cache, in: query, description: off ignores cached results., schema: {type: string}}
    queryId: {name: id, in: query, description: Your id for the query. Find it in /api/query/running., schema: {type: string, maxLength: 64}}
    name: {name: name, in: path, required: true, schema: {type: string, minLength: 1, maxLength: 128}}
    user: {name: id, in: path, required: true, description: A userId or an anonymousId., schema: {type: string, minLength: 1, maxLength: 1024}}
    event: {name: event, in: path, required: true, description: Event name., schema: {type: string, minLength: 1, maxLength: 256}}
    reference: {name: reference, in: query, description: "Your own reference, such as a ticket number.", schema: {type: string, maxLength: 256}}
    erasureId: {name: id, in: query, description: Your id for the request. Repeating the request with the same id has no effect., schema: {$ref: "#/components/schemas/ErasureId"}}
    dryRun: {name: dryRun, in: query, description: "1 shows what would be deleted and deletes nothing.", schema: {type: string}}
  headers:
    Index: {description: Index of the log entry., schema: {type: integer, minimum: 1}}
    Version: {description: "Version, for If-Match.", schema: {type: string}}
  responses:
    Failure:
      description: >-
        The request failed. The code says why; docs/reference/errors.md lists them all. Retry-After says when to
        try again.
      headers:
        Retry-After: {description: Seconds., schema: {type: integer, minimum: 1, maximum: 300}}
      content: {application/json: {schema: {$ref: "#/components/schemas/Failure"}}}
  schemas:
    Export:
      type: object
      required: [name, index, from, format, progress, done, due, events, bytes, erasing]
      additionalProperties: false
      properties:
        name: {type: string}
        index: {type: integer}
        from: {type: string}
        to: {type: string}
        every: {enum: [day, hour]}
        window: {type: integer}
        delay: {type: string}
        late: {type: boolean}
        format: {enum: [ndjson, csv, parquet]}
        where: {type: string}
        events: {type: integer, description: Events in the files.}
        eventNames: {type: array, items: {type: string}}
        columns: {type: array, items: {type: string}}
        state: {enum: [canceled, removed], description: Requested state.}
        progress: {enum: [running, waiting, done, canceled, removing, failed]}
        done: {type: integer, description: Periods that are complete.}
        due: {type: integer, description: Periods that have ended.}
        bytes: {type: integer}
        last: {type: string, description: Latest complete period.}
        erasing: {type: boolean, description: Deletions are pending in its files.}
        error: {type: string, description: Spoor retries.}
    Import:
      type: object
      required: [id, name, size, received, state, created, bytes, total, events]
      additionalProperties: false
      properties:
        id: {type: string}
        name: {type: string}
        size: {type: integer}
        received: {type: integer, description: Bytes of the file that have arrived.}
        state: {enum: [uploading, ready, running, done, failed, canceled]}
        created: {type: string}
        bytes: {type: integer, description: Read so far.}
        total: {type: integer, description: Bytes to read.}
        events: {type: integer, description: Stored or rejected so far.}
        summary:
          type: object
          description: The result of an import that has ended.
          required: [files, events, accepted, duplicates, rejected, skipped, bytes, retries, seconds, rejects]
          properties:
            events: {type: integer, description: "Events, and changes of traits."}
            accepted: {type: integer}
            duplicates: {type: integer}
            rejected: {type: integer}
            rejects: {type: array, items: {type: object}, description: The first rejected records.}
            warnings: {type: array, items: {type: string}}
        error: {type: string}
    Job:
      type: object
      required: [id, kind, state, unit, done, rate, began, changed]
      additionalProperties: false
      properties:
        id: {type: string}
        kind: {type: string, examples: [replay, export, backup, verify, merge]}
        name: {type: string, description: What the job works on.}
        state: {enum: [running, canceling, done, failed, canceled, silent]}
        unit: {enum: [events, bytes, files]}
        done: {type: integer, minimum: 0}
        total: {type: integer, minimum: 1, description: Absent if unknown.}
        rate: {type: number, description: "Units per second over the last 30 seconds, or over the whole job if it ended."}
        eta: {type: number, description: Seconds left. Absent if unknown.}
        began: {type: string, format: date-time}
        changed: {type: string, format: date-time, description: Last report.}
        error: {type: string}
    Failure:
      type: object
      required: [error]
      properties:
        error:
          type: object
          required: [code, message]
          additionalProperties: false
          properties:
            code: {type: string, pattern: "^[a-z_0-9]+$"}
            message: {type: string, minLength: 1}
            line: {type: integer, minimum: 1}
            column: {type: integer, minimum: 1}
            hint: {type: string}
    Timestamp:
      description: "RFC 3339 with a zone, or the time since 1970 in seconds, milliseconds, microseconds or nanoseconds, which the size of the number tells. Between 1900 and 2199; a number must have at least nine digits. The default is the time of arrival, also for a time that was never set, such as 0, -1 or 1970-01-01T00:00:00Z."
      oneOf: [{type: string, format: date-time}, {type: integer}]
    Event:
      type: object
      description: "At most 1 MiB, 1,000 values and 64 levels. Additional fields are kept."
      required: [eventName]
      anyOf: [{required: [userId]}, {required: [anonymousId]}]
      properties:
        eventId: {type: string, minLength: 1, maxLength: 256, description: "Identifies the event; the first one with an id counts. Without it, the server creates one."}
        eventName: {type: string, minLength: 1, maxLength: 256}
        userId: {type: [string, "null"], maxLength: 1024}
        anonymousId: {type: [string, "null"], maxLength: 1024}
        timestamp: {$ref: "#/components/schemas/Timestamp"}
        properties: {type: [object, "null"]}
        context: {type: [object, "null"]}
    IdentifyItem:
      type: object
      description: >-
        An identify call inside a batch, at most 128 KiB, with traits or both ids. It counts as accepted, but is
        not an event. Repeating it has no effect.
      required: [type]
      not: {required: [eventName]}
      anyOf: [{required: [userId]}, {required: [anonymousId]}]
      properties:
        type: {const: identify}
        eventId: {type: string, description: "Identifies the call in `rejected`."}
        userId: {type: [string, "null"], maxLength: 1024}
        anonymousId: {type: [string, "null"], maxLength: 1024}
        timestamp: {$ref: "#/components/schemas/Timestamp"}
        traits: {type: [object, "null"]}
        context: *consentContext
        event: *consentEvent
        once: *once
    Stored:
      type: object
      required: [accepted, duplicates, rejected]
      additionalProperties: false
      properties: &counts
        accepted: {type: integer, minimum: 0, description: New events and identify calls.}
        duplicates: {type: integer, minimum: 0, description: Always 0 for write keys.}
        rejected:
          type: array
          items:
            type: object
            required: [index, code, message]
            additionalProperties: false
            properties:
              index: {type: integer, minimum: 0}
              eventId: {type: string}
              code:
                type: string
                pattern: "^[a-z_0-9]+$"
                description: >-
                  Error code; see docs/reference/errors.md.
              message: {type: string, minLength: 1}
              deadLetter: {const: true, description: The event is kept as a dead letter.}
        repaired:
          type: object
          additionalProperties: {type: integer, minimum: 1}
          description: >-
            How many events were stored with a repaired value, by what was wrong: `not_a_number`,
            `number_out_of_range`, `invalid_utf8`, `control_character`, `duplicate_key`, `too_deep` or
            `bad_timestamp`. Find them with `events of any where context.spoor.repaired exists`.
        eventId: {type: string, description: Id that the server created for a single event.}
        assigned:
          type: array
          items: {type: object, required: [index, eventId], additionalProperties: false, properties: {index: {type: integer}, eventId: {type: string}}}
    Refused:
      type: object
      required: [error, accepted, duplicates, rejected]
      properties:
        <<: *counts
        error: {type: object, required: [code, message], properties: {code: {type: string}, message: {type: string}}}
        accepted: {const: 0}
    Identified:
      type: object
      additionalProperties: false
      properties:
        stored: {type: boolean, description: Traits were stored. Always true for write keys.}
        linked: {type: boolean, description: The ids are linked. Not returned to write keys.}
        warnings: {type: array, items: {type: string}}
    Person:
      type: object
      required: [person, userId, anonymousIds, traits]
      additionalProperties: false
      properties:
        person: {type: string}
        userId: {type: [string, "null"]}
        anonymousIds: {type: array, maxItems: 1000, items: {type: string}}
        traits: {type: object}
    Purposes:
      type: object
      maxProperties: 64
      propertyNames: {minLength: 1, maxLength: 64}
      additionalProperties: {type: boolean}
      examples: [{analytics: true, ads: false}]
    Consent:
      type: object
      required: [id, purposes]
      additionalProperties: false
      properties: {id: {type: string}, purposes: {$ref: "#/components/schemas/Purposes"}}
    ErasureId: {type: string, pattern: "^[A-Za-z0-9_-]{1,128}$"}
    ErasureKind:
      enum: [person, history, anonymise, events, field, allow, unlink]
      description: >-
        person: a user with events, ids and traits. history: the events of a user. anonymise: ids and traits of
        a user, and chosen fields. events: events by name, condition and time. field: fields of all events.
        allow: accept events of a deleted user again. unlink: separate a user from one anonymousId, or from all;
        the events remain.
    ErasureRequest:
      type: object
      required: [kind]
      additionalProperties: false
      properties:
        id: {$ref: "#/components/schemas/ErasureId"}
        kind: {$ref: "#/components/schemas/ErasureKind"}
        user: {type: string, maxLength: 1024, description: "A userId or anonymousId. For person, history, anonymise, allow and unlink."}
        anonymousId: {type: string, maxLength: 1024, description: "The device to unlink; the default is all. For unlink."}
        <<: &erasureScope
          events: {type: array, maxItems: 100, items: {type: string, minLength: 1, maxLength: 256}, description: Event names. For events and field. The default is all.}
          where: {type: string, maxLength: 16384, description: A condition on the event's own fields. For events.}
          from: {type: string, description: Date or time. For events.}
          to: {type: string, description: Before this date or time.}
          fields: {type: array, maxItems: 100, items: {type: string}, description: "Fields such as properties.email, with everything inside. For field and anonymise."}
          reference: {type: string, maxLength: 256, description: Your own reference.}
      examples:
        - {kind: person, user: u1, reference: T7}
        - {kind: events, events: [signup], where: 'properties.plan = "x"', from: "2026-05-01T10:00:00Z", to: "2026-05-01T10:10:00Z"}
        - {kind: field, fields: [properties.email]}
    Erasure:
      type: object
      description: Does not name the user.
      required: [id, kind, index, state, requestedAt, eventsErased, filesLeft, backupsLeft]
      additionalProperties: false
      properties:
        <<: *erasureScope
        id: {$ref: "#/components/schemas/ErasureId"}
        kind: {$ref: "#/components/schemas/ErasureKind"}
        index: {type: integer, minimum: 1, description: Index of the log entry.}
        known: {const: true, description: The user existed.}
        ids: {type: integer, minimum: 1, description: Number of the user's ids.}
        letters: {type: integer, minimum: 1, description: Deleted dead letters.}
        state: {enum: [in_force, erased], description: "in_force: gone from all results. erased: also gone from the files of this node."}
        requestedAt: {type: string, format: date-time}
        eventsErased: {type: integer, minimum: 0, description: Events removed from files so far.}
        filesLeft: {type: integer, minimum: 0, description: Files still to check.}
        backupsLeft: {type: integer, minimum: 0, description: Backups of this node that still have the data.}
    SchemaPreview:
      type: object
      required: [dryRun, event, mode, version]
      additionalProperties: false
      properties:
        dryRun: {const: true}
        event: {type: string}
        mode: {$ref: "#/components/schemas/Mode"}
        version: {type: integer, minimum: 1}
        review:
          type: [object, "null"]
          description: Stored events that would have been rejected. null unless the mode is enforce.
          required: [days, events, rejected, people, reasons]
          additionalProperties: false
          properties:
            days: {type: integer}
            events: {type: integer, minimum: 0, description: Events that were checked.}
            rejected: {type: integer, minimum: 0}
            people: {type: integer, minimum: 0}
            reasons:
              type: array
              description: "The most frequent violations."
              items:
                type: object
                required: [message, events, example]
                additionalProperties: false
                properties:
                  message: {type: string}
                  events: {type: integer, minimum: 1}
                  example: {type: string, description: eventId of such an event.}
    Affected:
      type: object
      description: The events that would be deleted or changed.
      additionalProperties: false
      properties: &affected
        people: {type: integer, minimum: 1, description: People who have such events.}
        firstDay: {type: string, format: date}
        lastDay: {type: string, format: date}
        example:
          type: object
          required: [event, user, time]
          additionalProperties: false
          properties:
            event: {type: string}
            user: {type: string}
            time: {type: string, format: date-time}
    ErasurePreview:
      type: object
      required: [dryRun, kind, would]
      additionalProperties: false
      properties:
        dryRun: {const: true}
        kind: {$ref: "#/components/schemas/ErasureKind"}
        would:
          type: object
          required: [known, events]
          additionalProperties: false
          properties:
            known: {type: boolean}
            events: {type: integer, minimum: 0, description: Events that would be deleted or lose fields.}
            ids: {type: integer, minimum: 1}
            devices: {type: integer, minimum: 1, description: "Devices that would be unlinked. Then events are those that would move to them."}
            <<: *affected
    Retention:
      type: object
      description: In days (UTC). 0 keeps events forever.
      additionalProperties: false
      properties: &retention
        default: {type: integer, minimum: 0, maximum: 100000}
        events:
          type: object
          description: Days for single event names.
          maxProperties: 10000
          propertyNames: {minLength: 1, maxLength: 256}
          additionalProperties: {type: integer, minimum: 0, maximum: 100000}
        dedupe:
          type: integer
          minimum: 0
          maximum: 100000
          description: Days that eventIds are remembered. 0 is as long as the event. Older events are rejected as too_old and kept as dead letters.
        local:
          type: integer
          minimum: 0
          maximum: 100000
          description: "Days that events stay on the local disk. 0 is all. Older ones move to the archive's object store. Needs dedupe, and must not be shorter."
      examples: [{default: 365, events: {page_viewed: 90}, dedupe: 30}, {default: 0, dedupe: 30, local: 90}]
    RetentionStatus:
      type: object
      required: [default, expiring]
      additionalProperties: false
      properties:
        <<: *retention
        first: {type: string, format: date, description: First day that is kept. Absent if all are.}
        dedupeFirst: {type: string, format: date, description: First day whose eventIds are remembered. Absent if all are.}
        firsts:
          type: object
          description: "First day that is kept, for single event names. Empty if all are."
          additionalProperties: {type: string, pattern: "^([0-9]{4}-[0-9]{2}-[0-9]{2})?$"}
        expiring:
          type: array
          description: "What expires next, largest first."
          items:
            type: object
            required: [event, days, events, bytes]
            additionalProperties: false
            properties:
              event: {type: string}
              days: {type: integer, minimum: 1}
              events: {type: integer, minimum: 0}
              bytes: {type: integer, minimum: 0, description: Estimated size.}
        affected: {$ref: "#/components/schemas/Affected"}
        deletesAt: {type: string, format: date-time, description: When a new retention begins to delete events. Absent if none is waiting.}
        previous: {$ref: "#/components/schemas/Retention"}
    Mode:
      enum: ["off", observe, enforce]
      description: "observe: violations are counted and marked. enforce: they become dead letters."
    Action:
      enum: ["off", mask, hash, drop, reject]
      description: "mask: replace by the kind of data. hash: the same with a keyed hash. drop: remove the field. reject: the event becomes a dead letter, masked."
    PolicyChange:
      type: object
      additionalProperties: false
      properties: &policyProperties
        sharedAccounts:
          type: array
          items: {type: string}
          description: userIds that may link more than 100 devices. At most 16 KiB in all.
        quotas:
          type: object
          description: What each source may add. Names that the project has already always pass.
          additionalProperties: false
          properties:
            eventNames: {type: integer, minimum: 0, default: 5000, description: New event names in a day; 0 means no limit.}
            propertyNames: {type: integer, minimum: 0, default: 20000, description: New property names in a day; 0 means no limit.}
            eventDays: {type: integer, minimum: 0, default: 200000, description: "New pairs of event name and past or future date in a day, plus one for every 32 such events; 0 means no limit."}
            traitNames: {type: integer, minimum: 1, maximum: 50000, default: 2000, description: Trait names in use.}
            traitBytes: {type: integer, minimum: 0, default: 0, description: Size of all trait values; 0 means a share of the server's memory.}
        unknownEvents: {$ref: "#/components/schemas/Mode"}
        redact:
          type: object
          additionalProperties: false
          properties:
            scope: {enum: [enforced, all, "off"]}
            ip: {enum: [truncate, drop, keep]}
            email: {$ref: "#/components/schemas/Action"}
            phone: {$ref: "#/components/schemas/Action"}
            card: {$ref: "#/components/schemas/Action"}
            iban: {$ref: "#/components/schemas/Action"}
            jwt: {$ref: "#/components/schemas/Action"}
            keys: {$ref: "#/components/schemas/Action"}
        enrich:
          type: object
          additionalProperties: false
          properties:
            userAgent: {type: boolean}
            campaign: {type: boolean}
            country: {type: boolean, description: Needs a server with --geoip.}
            clock: {type: boolean}
        consent:
          type: object
          additionalProperties: false
          properties:
            default: {type: string, maxLength: 64, description: Purpose that every event needs. Empty is none.}
            events: {type: object, maxProperties: 500, additionalProperties: {type: string, maxLength: 64}, description: Purposes by event name.}
            properties:
              type: object
              description: Purposes by path.
              maxProperties: 500
              propertyNames: {pattern: "^(properties|context|user)[.]"}
              additionalProperties: {type: string, minLength: 1, maxLength: 64}
            unknown: {enum: [deny, allow]}
            action: {enum: [drop, strip]}
        letters:
          type: object
          additionalProperties: false
          properties: {maxBytes: {type: integer, minimum: 1048576}, maxDays: {type: integer, minimum: 1, maximum: 3650}}
      examples:
        - {unknownEvents: observe, redact: {scope: all, email: hash}}
        - {consent: {default: analytics, events: {boot: ""}, properties: {properties.contact: mail}}}
    Policy:
      type: object
      required: [unknownEvents, redact, enrich, consent, letters]
      additionalProperties: false
      properties: *policyProperties
      allOf:
        - properties:
            redact: {required: [scope, ip, email, phone, card, iban, jwt, keys]}
            enrich: {required: [userAgent, campaign, country, clock]}
            consent: {required: [default, unknown, action]}
            letters: {required: [maxBytes, maxDays]}
    EventSchema:
      description: >-
        The allowed `properties` of an event: a subset of JSON Schema 2020-12, plus `additional` and `pii`. At
        most 64 KiB and 512 fields.
      anyOf: [{const: true}, {type: object}]
      additionalProperties: false
      properties:
        type: {anyOf: [&kind {enum: ["null", boolean, number, integer, string, array, object]}, {type: array, minItems: 1, items: *kind}]}
        enum: {type: array, maxItems: 1000, items: {type: [string, number, boolean, "null"]}}
        const: {type: [string, number, boolean, "null"]}
        minimum: {type: number}
        maximum: {type: number}
        exclusiveMinimum: {type: number}
        exclusiveMaximum: {type: number}
        minLength: {type: integer, minimum: 0}
        maxLength: {type: integer, minimum: 0}
        pattern: {type: string, maxLength: 1000, description: RE2.}
        items: {$ref: "#/components/schemas/EventSchema"}
        minItems: {type: integer, minimum: 0}
        maxItems: {type: integer, minimum: 0}
        properties: {type: object, additionalProperties: {$ref: "#/components/schemas/EventSchema"}}
        required: {type: array, items: {type: string}}
        additionalProperties: {type: boolean}
        additional: {enum: [allow, drop, reject], description: What to do with properties that the schema does not list.}
        pii: {enum: [allow, forbid, hash, mask, drop], description: What to do with personal data in this field.}
        $schema: {}
        $id: {}
        $comment: {}
        title: {}
        description: {}
        default: {}
        examples: {}
        deprecated: {}
        readOnly: {}
        writeOnly: {}
        format: {}
      examples:
        - {required: [id], properties: {id: {type: string, pii: allow}, price: {type: number, minimum: 0}}, additional: reject}
    SchemaEntry:
      type: object
      required: [event, mode, version, violations]
      additionalProperties: false
      properties:
        event: {type: string}
        mode: {$ref: "#/components/schemas/Mode"}
        version: {type: integer, minimum: 1}
        index: {type: integer, minimum: 0, description: "Log index of the last change, for If-Match."}
        at: {type: string, format: date-time}
        violations: {type: integer, minimum: 0, description: Events since this server started.}
        schema: {$ref: "#/components/schemas/EventSchema"}
        versions:
          type: array
          maxItems: 100
          items:
            type: object
            required: [version, at, schema]
            additionalProperties: false
            properties: {version: {type: integer, minimum: 1}, at: {type: string, format: date-time}, schema: {$ref: "#/components/schemas/EventSchema"}}
        changes: {type: array, items: {$ref: "#/components/schemas/SchemaChange"}, description: Compared with the previous version.}
    SchemaChange:
      type: object
      required: [path, what, narrows, widens]
      additionalProperties: false
      properties:
        path: {type: string}
        what: {type: string, description: "A keyword, `added` or `removed`."}
        from: {type: string}
        to: {type: string}
        narrows: {type: boolean, description: The new version may reject events that the old one accepts.}
        widens: {type: boolean, description: The new version may accept events that the old one rejects.}
    Letter:
      type: object
      required: [eventId, eventName, reason, message, receivedAt, event]
      additionalProperties: false
      properties:
        eventId: {type: string}
        eventName: {type: string}
        source: {type: string}
        reason: {type: string, pattern: "^[a-z_]+$", examples: [schema_violation, unknown_event, personal_data, late_event]}
        message: {type: string}
        path: {type: string, examples: [properties.id]}
        version: {type: integer, minimum: 1, description: Schema version.}
        receivedAt: {type: string, format: date-time}
        event: {type: object, description: "The event, redacted."}
    Quality:
      type: object
      required: [series, sources, sharedUsers, quotas]
      additionalProperties: false
      properties:
        quotas:
          type: array
          description: The quotas of the policy that have rejected something in the current day of a source, or are half used.
          items:
            type: object
            required: [source, quota, used, limit, rejected, examples]
            additionalProperties: false
            properties:
              source: {type: string}
              quota: {enum: [eventNames, propertyNames, eventDays, traitNames, traitBytes]}
              used: {type: integer, minimum: 0}
              limit: {type: integer, minimum: 0}
              rejected: {type: integer, minimum: 0, description: Events or identify calls.}
              examples: {type: array, maxItems: 5, items: {type: string}, description: The latest names that were new or rejected.}
        sharedUsers:
          type: array
          maxItems: 100
          description: "userIds with more than 100 devices, which probably stand for many people and link no more devices. Without the sharedAccounts of the policy."
          items: {type: object, required: [userId, devices], additionalProperties: false, properties: {userId: {type: string}, devices: {type: integer, minimum: 101}}}
        series:
          type: array
          description: "By event and source. After 2,000 pairs, the name is (other)."
          items:
            type: object
            required: [event, source, received, duplicates, future, violating, missing, unknown, refused, dropped, redacted, tooLate, late, versions]
            additionalProperties: false
            properties:
              event: {type: string}
              source: {type: string}
              <<: &qualityCounts
                received: {type: integer, minimum: 0}
                duplicates: {type: integer, minimum: 0}
                future: {type: integer, minimum: 0, description: Dated more than five minutes after arrival.}
                violating: {type: integer, minimum: 0, description: Violate their schema.}
                missing: {type: integer, minimum: 0, description: "Of those, a required field is missing."}
                unknown: {type: integer, minimum: 0, description: "Event name without a schema, if the policy checks that."}
                refused: {type: integer, minimum: 0, description: Became dead letters.}
                dropped: {type: integer, minimum: 0, description: Dropped without consent.}
                redacted: {type: integer, minimum: 0, description: Contained personal data that was removed.}
                tooLate: {type: integer, minimum: 0, description: Later than allowed.}
              late:
                type: object
                description: By delay between event and arrival.
                required: [1m, 1h, 1d, 7d, 30d, older]
                additionalProperties: {type: integer, minimum: 0}
                maxProperties: 6
              versions:
                type: object
                description: "By schema version, since this server started."
                propertyNames: {pattern: "^[0-9]+$"}
                additionalProperties: {type: integer, minimum: 0}
              points:
                type: array
                maxItems: 48
                items:
                  type: object
                  required: [t, received, duplicates, future, violating, missing, unknown, refused, dropped, redacted, tooLate]
                  additionalProperties: false
                  properties:
                    <<: *qualityCounts
                    t: {type: string, format: date-time, description: Start of the hour.}
        sources:
          type: array
          items:
            type: object
            required: [source, latest]
            additionalProperties: false
            properties:
              source: {type: string}
              latest: {type: string, format: date-time, description: Arrival of the last event.}
              watermark: {type: string, format: date-time, description: Time up to which 99 % of the events have arrived. Absent if too many are late.}
    Progress:
      type: object
      description: Progress in bytes.
      required: [done, total]
      additionalProperties: false
      properties: {done: {type: integer, minimum: 0}, total: {type: integer, minimum: 0}}
    VerifyReport:
      type: object
      required: [dir, backup, applied_index, files, bytes, events, persons, documents, problems, more_problems, notes, log_first_index, log_last_index]
      additionalProperties: false
      properties:
        dir: {const: "", description: Empty for a running server.}
        backup: {const: false}
        applied_index: {type: integer, minimum: 0}
        files: {type: integer, minimum: 0}
        bytes: {type: integer, minimum: 0, description: Size of the files that were read.}
        events: {type: integer, minimum: 0}
        persons: {type: integer, minimum: 0}
        documents: {type: integer, minimum: 0}
        problems:
          type: [array, "null"]
          maxItems: 1001
          items: {type: object, required: [file, problem], additionalProperties: false, properties: {file: {type: string}, problem: {type: string}}}
        more_problems: {type: integer, minimum: 0, description: Number of entries that are not listed.}
        notes: {type: [array, "null"], items: {type: string}, description: Unusual but harmless findings.}
        log_first_index: {type: integer, minimum: 0}
        log_last_index: {type: integer, minimum: 0}
    GrepReport:
      type: object
      required: [files, bytes, places, more_places, undecoded]
      additionalProperties: false
      properties:
        files: {type: integer, minimum: 0}
        bytes: {type: integer, minimum: 0}
        places:
          type: [array, "null"]
          maxItems: 1000
          items: {type: object, required: [file, where, text], additionalProperties: false, properties: {file: {type: string}, where: {type: string}, text: {type: string}}}
        more_places: {type: integer, minimum: 0, description: Number of entries that are not listed.}
        projects:
          type: array
          items: {type: string}
          description: Directories of other projects, which are not searched. Search each at its own URL.
        undecoded:
          type: [array, "null"]
          description: Files that could not be decoded.
          items: {type: object, required: [file, problem], additionalProperties: false, properties: {file: {type: string}, problem: {type: string}}}
    BackupReport:
      type: object
      required: [applied_index, files, bytes, linked, copied, copied_bytes, reused]
      additionalProperties: false
      properties:
        applied_index: {type: integer, minimum: 0, description: Last log index in the backup.}
        files: {type: integer, minimum: 0}
        bytes: {type: integer, minimum: 0, description: Size of the backup.}
        linked: {type: integer, minimum: 0, description: Files shared with the data directory.}
        copied: {type: integer, minimum: 0}
        copied_bytes: {type: integer, minimum: 0}
        reused: {type: integer, minimum: 0, description: Files kept from the previous backup.}
        projects: {type: object, additionalProperties: {type: object}, description: 'The same for each other project, by name, in a backup of the whole server.'}
    Answer:
      type: object
      required: [kind, query]
      description: Each kind of query adds its own fields; see docs/query-language.md.
      properties:
        kind: {enum: [funnel, trend, retention, sessions, paths, attribution, experiment, top, events, users, lifecycle, stickiness, explain]}
        small_groups:
          type: object
          description: Only for members whose role hides small groups. Small numbers are null or missing.
          required: [fewer_than, groups]
          properties:
            fewer_than: {type: integer, description: Numbers about fewer persons are hidden.}
            groups: {type: integer, description: 'Groups that are hidden, or part of "other".'}
        query: {type: string}
        warnings: {type: array, items: {type: string}}
        stats: {type: object, required: [elapsed_ms, partitions, segments, blocks_read, blocks_skipped, rows_scanned, bytes_read]}
        as_of: {type: object, required: [index, received_at, data_through]}
    Catalog:
      type: object
      required: [events, fields]
      properties:
        events:
          type: array
          items:
            type: object
            required: [name, events, first_seen, last_seen]
            properties: {name: {type: string}, events: {type: integer}, first_seen: {type: string}, last_seen: {type: string}}
        fields:
          type: array
          items:
            type: object
            required: [field, kinds, share, examples]
            properties: {field: {type: string}, kinds: {type: array}, share: {type: number}, examples: {type: array}}
    SavedQuery:
      type: object
      required: [name, kind, query, index]
      additionalProperties: false
      properties:
        name: {type: string}
        kind: {type: string}
        query: {type: string}
        index: {type: integer, minimum: 1}
        description: {type: string}
        folder: {type: string}
        owner: {type: string, description: Name of the key that created it.}
        created: {type: string}
        changed: {type: string}
        changedBy: {type: string, description: Name of the key that changed it last.}
        history:
          type: array
          description: Up to 50 earlier versions, the latest first. Not in the list of queries.
          items:
            type: object
            required: [query]
            additionalProperties: false
            properties: {query: {type: string}, changed: {type: string}, changedBy: {type: string}}
    Session:
      type: object
      required: [required, role, name, members]
      additionalProperties: false
      properties:
        required: {type: boolean, description: The dashboard needs somebody who is signed in.}
        role: {enum: [open, read, edit, admin, ""], description: "What the member or key can do in this project: nothing, see, also change what is shown, or everything. Empty if not signed in."}
        name: {type: string, description: Name of the member or key.}
        member: {type: string, description: ID of the member. Missing for a key.}
        members: {type: boolean, description: Somebody has an account.}
        restricted: {type: boolean, description: "The member sees numbers, but no single people or events."}
        provider: {type: string, description: Name of the identity provider where members can sign in.}
        project: {type: string, description: Name of the project. Missing in the default one.}
    MemberRole: {type: string, description: "owner, admin, analyst, viewer, or the name of a custom role."}
    PrivacyRequest:
      type: object
      required: [id, kind, received, due, state]
      additionalProperties: false
      properties:
        id: {type: string}
        kind: {enum: [access, correction, deletion, objection, restriction]}
        user: {type: string, description: Missing once the user was deleted.}
        reference: {type: string}
        received: {type: string, format: date-time}
        due: {type: string, format: date-time}
        state: {enum: [open, done, refused]}
        note: {type: string}
        by: {type: string, description: Who finished it.}
        finished: {type: string, format: date-time}
        erasure: {type: string, description: ID of the deletion request.}
    Project:
      type: object
      required: [name, title]
      additionalProperties: false
      properties:
        name: {type: string, description: In its path.}
        index: {type: integer, description: "Version, for If-Match."}
        title: {type: string}
    Passkey:
      type: object
      required: [id, name, domain, created]
      additionalProperties: false
      properties:
        id: {type: string}
        name: {type: string}
        domain: {type: string, description: The host name where it works.}
        created: {type: string, format: date-time}
        used: {type: string, format: date-time, description: When it signed the member in last.}
    Role:
      type: object
      required: [name, hidden]
      additionalProperties: false
      properties:
        name: {type: string}
        index: {type: integer, description: "Version, for If-Match."}
        hidden: {type: array, description: "Paths of properties, such as properties.email.", items: {type: string}}
        min_persons: {type: integer, description: Numbers about fewer persons are hidden.}
    Member:
      type: object
      required: [id, email, name, role, created, two_factor]
      properties:
        id: {type: string}
        email: {type: string}
        name: {type: string}
        role: {$ref: "#/components/schemas/MemberRole"}
        created: {type: string, format: date-time}
        disabled: {type: boolean}
        two_factor: {type: boolean, description: Two-factor authentication is on.}
        index: {type: integer, description: "Version, for If-Match."}
        provider: {type: boolean, description: The account belongs to a person at the identity provider.}
        last_sign_in: {type: string, format: date-time, description: Missing if the member is not signed in anywhere.}
        sponsors: {type: array, maxItems: 100, items: {type: string}, description: "IDs of the members who invited this one or reset the password, and of their sponsors. Each of them may control the account."}
    Invitation:
      type: object
      required: [id, email, role, by, ends]
      properties:
        id: {type: string}
        email: {type: string}
        role: {type: string}
        by: {type: string, description: Who invited.}
        ends: {type: string, format: date-time}
    BoardChange:
      type: object
      required: [title, tiles]
      additionalProperties: false
      properties: &board_properties
        title: {type: string, minLength: 1, maxLength: 200}
        description: {type: string, maxLength: 8192}
        period: {type: string, description: "Time range for all tiles, such as last 7d. Without it, each query has its own."}
        where: {type: string, description: "Condition for all tiles, such as context.country = \"DE\"."}
        tiles:
          type: array
          maxItems: 50
          items:
            type: object
            required: [title]
            additionalProperties: false
            properties:
              <<: &tile_properties
                title: {type: string, maxLength: 200}
                text: {type: string, maxLength: 8192, description: "Markdown, instead of a query."}
                note: {type: string, maxLength: 8192, description: Text below the title.}
                wide: {type: boolean, description: Use the full width.}
                narrow: {type: boolean, description: Use a third of the width.}
                table: {type: boolean, description: Show a table.}
              query: {type: string, maxLength: 16384}
        public: &public {type: object, additionalProperties: false, description: "Set if the board has a public link. PUT ignores it.", properties: *link_options}
      examples:
        - {title: Shop, tiles: [{title: Checkout, query: "funnel view_product -> purchase within 7d", wide: true}]}
    Board:
      type: object
      required: [name, index, title, tiles]
      additionalProperties: false
      properties:
        <<: *board_properties
        name: {type: string}
        index: {type: integer, minimum: 1, description: Index of the log entry.}
    BoardLink:
      type: object
      required: [secret, index]
      additionalProperties: false
      properties:
        <<: *link_options
        secret: {type: string, description: "The link is /shared?link=SECRET. Empty if it was lost in a restore; then renew the link."}
        index: {type: integer, description: Version of the board.}
        left_out: {type: array, items: {type: string}, description: "Titles of tiles that visitors do not see, because they list people."}
    SharedBoard:
      type: object
      required: [title, version, tiles]
      additionalProperties: false
      properties:
        title: {type: string}
        description: {type: string}
        version: {type: integer}
        period: {type: string}
        periods: {type: array, items: {type: string}, description: Time ranges to choose from.}
        tiles:
          type: array
          items:
            type: object
            required: [tile, title]
            additionalProperties: false
            properties:
              <<: *tile_properties
              tile: {type: integer, minimum: 0, description: Number of the tile.}
    AuditRecord:
      type: object
      required: [seq, index, time, action, actor, outcome, prev, hash]
      additionalProperties: false
      properties:
        seq: {type: integer, minimum: 1, description: Number of the record.}
        index: {type: integer, description: "Log entry of the record. For a change it is also that of the change, see `X-Spoor-Index`."}
        time: {type: string}
        action: {type: string, description: "Such as `dashboard.delete`."}
        actor:
          type: object
          required: [kind]
          additionalProperties: false
          properties:
            kind: {enum: [key, person, local, link, unknown, system]}
            id: {type: string}
            name: {type: string}
        address: {type: string, description: Of the client.}
        object: {type: string, description: Name of what it is about.}
        title: {type: string, description: Title of the object.}
        user: {type: string, description: "Stands for the ID of a user: a hash with a secret of the server."}
        new: {type: boolean, description: The object did not exist before.}
        changes: {type: array, items: {type: string}, description: Names of the changed settings.}
        role: {type: string, description: "Role of the member, or kind of the key, that was changed."}
        outcome: {enum: [ok, denied, failed]}
        error: {type: string, description: Code of the error.}
        count: {type: integer, description: "How many equal requests the record stands for, if it is more than itself."}
        since: {type: string, description: Time of the first one.}
        node: {type: string, description: Node that served the request.}
        prev: {type: string, description: Hash of the record before it.}
        hash: {type: string}
    Annotation:
      type: object
      required: [id, at, text]
      additionalProperties: false
      properties:
        id: {type: string}
        index: {type: integer, description: "Version, for If-Match."}
        at: {type: string, format: date-time}
        text: {type: string}
        internal: {type: boolean, description: "Public links do not show it, because no admin wrote it."}
    FlagChange:
      type: object
      additionalProperties: false
      description: "A feature flag. The first rule that applies to a person decides, or else `default`."
      properties: &flag_properties
        description: {type: string, maxLength: 2000}
        disabled: {type: boolean, description: Everybody has the default.}
        serverOnly: {type: boolean, description: "The flag does not exist for write keys, except for server-side ones."}
        variants:
          type: array
          description: "What the flag can be. Without variants, it is `on` (true) or `off` (false)."
          maxItems: 20
          items: {type: object, required: [name], additionalProperties: false, properties: {name: {type: string}, value: {description: "Any JSON but null, of the same type in all variants. By default the name."}}}
        default: {type: string, description: Variant of those to whom no rule applies. By default the last one.}
        rules: {type: array, maxItems: 50, items: {$ref: "#/components/schemas/FlagRule"}}
        requires:
          type: array
          description: Variants that other flags must have. Otherwise this flag has its default.
          items: {type: object, required: [flag, variant], additionalProperties: false, properties: {flag: {type: string}, variant: {type: string}}}
        stopOn: {type: array, items: {type: string}, description: Names of alerts. The flag is disabled as soon as one of them fires.}
        comment: {type: string, description: Why the flag was changed.}
        name: {type: string}
        index: {type: integer, description: Log entry of the last change.}
        created: {type: string}
        changed: {type: string}
        changedBy: {type: string}
        history:
          type: array
          description: Earlier versions. Ignored in requests.
          items: {type: object, additionalProperties: false, required: [flag], properties: {flag: {$ref: "#/components/schemas/FlagChange"}, changed: {type: string}, changedBy: {type: string}, comment: {type: string}}}
    Flag:
      type: object
      required: [name, index]
      additionalProperties: false
      properties:
        <<: *flag_properties
        stale: {type: string, description: "Why the flag could be removed from the code. Only in lists."}
    FlagRule:
      type: object
      additionalProperties: false
      description: "Gives people a variant, or divides them among several: an experiment."
      properties:
        name: {type: string}
        where: {type: string, description: "Condition of the query language on traits and on what the app sends, such as `plan = \"pro\"`. By default, the rule applies to everybody."}
        from: {type: string, format: date-time}
        until: {type: string, format: date-time}
        unit: {type: string, description: "Attribute by which people are divided, such as companyId. By default, each person is on their own."}
        variant: {type: string, description: By default the first one.}
        percent: {type: number, minimum: 0, maximum: 100, description: Share of the people who get the variant.}
        steps:
          type: array
          description: "Of a gradual rollout. The last one that has begun replaces `percent`."
          items: {type: object, required: [at, percent], additionalProperties: false, properties: {at: {type: string, format: date-time}, percent: {type: number, minimum: 0, maximum: 100}}}
        experiment: {type: string, description: "Name in the events of the experiment. By default that of the flag."}
        split:
          type: array
          description: Shares of an experiment. Those beyond the sum are not in it.
          items: {type: object, required: [variant, percent], additionalProperties: false, properties: {variant: {type: string}, percent: {type: number, minimum: 0, maximum: 100}}}
        layer:
          type: object
          description: "Experiments with different parts of a layer, in percent, never have the same people."
          required: [name, from, to]
          additionalProperties: false
          properties: {name: {type: string}, from: {type: number}, to: {type: number}}
        recompute: {type: boolean, description: "Divides people by the ID that the app sends, and nothing else. Then SDKs can evaluate the flag by themselves, but somebody who signs in can get something else."}
        hypothesis: {type: string, maxLength: 2000, description: What the experiment should show.}
        query: {type: string, description: "An `experiment` query with the goals."}
        decision:
          type: object
          description: How the experiment has ended.
          required: [variant]
          additionalProperties: false
          properties: {variant: {type: string}, comment: {type: string}, by: {type: string}, at: {type: string}}
        onUse: {type: boolean, description: "The app records who sees the variant, with an event `experiment_viewed`. Otherwise Spoor does."}
    FlagReason: {type: string, enum: [STATIC, TARGETING_MATCH, SPLIT, DISABLED]}
    FlagValue:
      type: object
      required: [key, value, reason, variant]
      additionalProperties: false
      properties:
        key: {type: string}
        value: {}
        reason: {$ref: "#/components/schemas/FlagReason"}
        variant: {type: string}
        metadata: {type: object, additionalProperties: false, properties: {experiment: {type: string}}}
    FlagFailure:
      type: object
      required: [errorCode, errorDetails]
      additionalProperties: false
      properties: {key: {type: string}, errorCode: {type: string}, errorDetails: {type: string}}
    Topic:
      type: object
      required: [name, index, topic, broker, paused, stored, duplicates, rejected]
      additionalProperties: false
      properties:
        name: {type: string}
        index: {type: integer}
        topic: {type: string}
        broker: {type: string}
        format: {type: string}
        paused: {type: boolean}
        stored: {type: integer}
        duplicates: {type: integer, description: Events that were stored before.}
        rejected: {type: integer}
        last_reject: {type: string, description: Why the latest message could not be stored.}
        error: {type: string, description: Why the topic cannot be read now.}
    AlertChange:
      type: object
      required: [title, query, condition]
      additionalProperties: false
      properties: &alert_properties
        title: {type: string, minLength: 1, maxLength: 200}
        query: {type: string, maxLength: 16384, description: "A trend of one value over a time that ends now: trend count of purchase last 15m. With `by`, each of up to 100 groups is watched."}
        condition:
          type: object
          required: [type]
          additionalProperties: false
          properties:
            type: {enum: [above, below, rise, fall, unusual], description: "unusual: far from the values at the same time in the last 6 weeks."}
            value: {type: number, description: "For above and below the limit, for rise and fall the change as a share: 0.3 is 30 %."}
            compare: {enum: [day, week], description: "For rise and fall: compare with the same time a day or a week (default) before."}
        for: {type: string, description: "How long the condition must last before the alert fires, and be over before it ends: 10m."}
        channels: {type: array, maxItems: 100, items: {type: string}, description: Names of the channels to notify.}
        muted_until: {type: string, format: date-time, description: Notify nobody until then.}
      examples:
        - {title: No purchases, query: trend count of purchase last 15m, condition: {type: below, value: 1}, channels: [team]}
    Alert:
      type: object
      required: [name, index, title, query, condition, channels, state, value, changes]
      additionalProperties: false
      properties:
        <<: *alert_properties
        name: {type: string}
        index: {type: integer, minimum: 1, description: Index of the log entry.}
        state: {enum: [ok, pending, firing, unknown], description: "pending: the condition is met, but not for long enough. unknown: not checked yet, or without a value."}
        value: {type: [number, "null"], description: The latest value.}
        low: {type: number, description: Lower limit of what was expected.}
        high: {type: number, description: Upper limit of what was expected.}
        groups:
          type: array
          description: The watched groups of a query with `by`, the worst first. The state of the alert is that of the first.
          items:
            type: object
            required: [key, state, value]
            additionalProperties: false
            properties:
              key: {type: array, description: The values of `by`.}
              state: {enum: [ok, pending, firing, unknown]}
              value: {type: [number, "null"]}
              low: {type: number}
              high: {type: number}
        more_groups: {type: boolean, description: There are more groups than the alert watches.}
        checked: {type: string, format: date-time}
        error: {type: string, description: Why the alert cannot be checked.}
        waiting: {type: object, additionalProperties: {type: string}, description: "Channels that could not be reached yet, and why."}
        warnings: {type: array, items: {type: string}, description: "Only in the response to PUT: what may be wrong, such as names that no event has."}
        changes:
          type: array
          description: The last 50 changes, newest first.
          items:
            type: object
            required: [at, firing, text]
            additionalProperties: false
            properties:
              at: {type: string, format: date-time}
              firing: {type: boolean}
              text: {type: string}
              muted: {type: boolean}
              undelivered: {type: array, items: {type: string}, description: Channels that could not be reached for a day.}
    MetricChange:
      type: object
      required: [query]
      additionalProperties: false
      properties: &metric_properties
        title: {type: string, maxLength: 200}
        query: {type: string, maxLength: 16384, description: "A trend with one series, a funnel, whose value is the conversion rate, or sessions. It needs `every`, the length of a window. Its time range does not matter."}
        lateness: {type: string, description: "How long a window waits for late events until it is final. Default: 1m."}
      examples:
        - {title: Orders per minute, query: trend count of purchase_completed by context.region every 1m}
    Feature:
      type: object
      required: [name, index, definition]
      additionalProperties: false
      properties:
        name: {type: string}
        index: {type: integer, minimum: 1, description: Index of the log entry.}
        definition: {type: string}
        description: {type: string}
        owner: {type: string, description: Who created it.}
        created: {type: string, format: date-time}
        changed: {type: string, format: date-time}
        changedBy: {type: string}
        history:
          type: array
          description: Earlier definitions, the latest first.
          items:
            type: object
            required: [definition]
            additionalProperties: false
            properties: {definition: {type: string}, changed: {type: string, format: date-time}, changedBy: {type: string}}
        warnings: {type: array, items: {type: string}, description: "Only in the response to PUT: events and fields that nobody has sent."}
    FeaturePreview:
      type: object
      required: [people, withValue, numbers, values, examples]
      additionalProperties: false
      properties:
        people: {type: integer, description: How many people are in the sample.}
        withValue: {type: integer, description: How many of them have a value other than 0.}
        numbers:
          description: The quartiles of the values other than 0; null if they are no numbers.
          oneOf:
            - {type: "null"}
            - type: object
              required: [min, lowerQuartile, median, upperQuartile, max]
              additionalProperties: false
              properties: {min: {type: number}, lowerQuartile: {type: number}, median: {type: number}, upperQuartile: {type: number}, max: {type: number}}
        values:
          type: array
          description: The most frequent values.
          items: {type: object, required: [value, people], additionalProperties: false, properties: {value: {}, people: {type: integer}}}
        examples:
          type: array
          items: {type: object, required: [person, value], additionalProperties: false, properties: {person: {type: string}, value: {}}}
        warnings: {type: array, items: {type: string}, description: Events and fields that nobody has sent.}
    Profile:
      type: object
      required: [person, userId, anonymousIds, traits, cohorts, features, at, flags]
      additionalProperties: false
      properties:
        person: {type: string, description: "The userId, or the first anonymousId."}
        userId: {type: [string, "null"]}
        anonymousIds: {type: array, items: {type: string}}
        traits: {type: object}
        cohorts: {type: array, items: {type: string}, description: Names of the saved `users` queries that find the person.}
        brokenCohorts: {type: array, items: {type: string}, description: "Saved `users` queries that cannot run, so that nobody knows whether they find the person."}
        features: {type: object, description: The value of each feature; null for none.}
        at: {type: string, format: date-time, description: The time for which the values hold.}
        flags: {type: object, description: The value of each feature flag. Reading it puts nobody into an experiment.}
    Metric:
      type: object
      required: [name, index, query]
      additionalProperties: false
      properties: &metric
        <<: *metric_properties
        name: {type: string}
        index: {type: integer, minimum: 1, description: Index of the log entry.}
        warnings: {type: array, items: {type: string}, description: "Only in the response to PUT: what may be wrong, such as names that no event has."}
    MetricWithWindows:
      type: object
      required: [name, index, query, windows]
      additionalProperties: false
      properties:
        <<: *metric
        windows:
          type: array
          items:
            type: object
            required: [from, to, state, values]
            additionalProperties: false
            properties:
              from: {type: string, format: date-time}
              to: {type: string, format: date-time}
              state: {enum: [open, final, revised], description: "open: can still change. final: waits no longer for late events. revised: has changed since it was final."}
              values:
                type: array
                description: One value for each group.
                items:
                  type: object
                  required: [value]
                  additionalProperties: false
                  properties:
                    key: {type: array, description: "The group, with one value for each field of `by`."}
                    other: {type: boolean, description: All groups beyond the limit of the query.}
                    value: {type: [number, "null"]}
                    before: {type: number, description: Value of a revised window when it was final.}
    ChannelChange:
      type: object
      required: [type]
      additionalProperties: false
      properties:
        type: {enum: [email, slack, teams, discord, pagerduty, webhook]}
        to: {type: array, maxItems: 50, items: {type: string}, description: "For email: addresses."}
        url: {type: string, maxLength: 2000, description: "For chats and webhooks: the address to post to."}
        secret: {type: string, maxLength: 200, description: "For pagerduty the integration key. For webhook the key that signs the messages, as Standard Webhooks defines it."}
      examples:
        - {type: slack, url: "https://hooks.slack.com/services/..."}
    Channel:
      type: object
      required: [name, index, type]
      additionalProperties: false
      properties:
        name: {type: string}
        index: {type: integer, minimum: 1}
        type: {type: string}
        to: {type: array, items: {type: string}}
        host: {type: string, description: Host of the URL. The rest is a secret.}
        alerts: {type: array, items: {type: string}, description: Alerts that use the channel.}
        reports: {type: array, items: {type: string}, description: Reports that go to the channel.}
    DestinationChange:
      type: object
      required: [type]
      additionalProperties: false
      properties:
        title: {type: string, maxLength: 200}
        type: {enum: [webhook, segment, kafka], description: "`segment` is any server with Segment's HTTP tracking API. For `kafka`, the URL is like kafka://broker:9092/topic."}
        url: {type: string, maxLength: 2000}
        secret: {type: string, maxLength: 500, description: "For webhook the key that signs the requests, as Standard Webhooks defines it. For segment the write key."}
        events: {type: array, maxItems: 1000, items: {type: string}, description: Event names; all by default.}
        where: {type: string, description: A predicate of the query language. Cohorts are not possible here.}
        cohorts: {type: array, maxItems: 10, items: {type: string}, description: "Saved cohorts. The destination also gets `cohort_entered` and `cohort_left` when people enter or leave them."}
        sessions: {type: boolean, description: "The destination also gets `session_ended` half an hour after the last event of each session."}
        paused: {type: boolean, description: Events wait until it is false again.}
      examples:
        - {title: CRM, type: webhook, url: "https://crm.example/events", events: [purchase]}
    Destination:
      type: object
      required: [name, index, title, type, host, paused, lag_seconds, delivered, failed]
      additionalProperties: false
      properties:
        name: {type: string}
        index: {type: integer, minimum: 1}
        title: {type: string}
        type: {type: string}
        host: {type: string, description: Host of the URL. The rest may be a secret.}
        events: {type: array, items: {type: string}}
        where: {type: string}
        cohorts: {type: array, items: {type: string}}
        sessions: {type: boolean}
        paused: {type: boolean}
        lag_seconds: {type: number, description: Age of the oldest event that still has to be sent.}
        delivered: {type: integer, description: Events that arrived.}
        failed: {type: integer, description: Events that the destination refused.}
        last_sent: {type: string, format: date-time}
        error: {type: string, description: Why events do not arrive now. They are sent again.}
        warnings: {type: array, items: {type: string}, description: "Only in the response to PUT: what may be wrong, such as names that no event has."}
        failures:
          type: array
          description: "The latest 200 events that the destination refused, newest first."
          items:
            type: object
            required: [eventId, eventName, timestamp, refusedAt, reason]
            additionalProperties: false
            properties:
              eventId: {type: string}
              eventName: {type: string}
              timestamp: {type: string, format: date-time}
              refusedAt: {type: string, format: date-time}
              reason: {type: string}
    ReportChange:
      type: object
      required: [title, schedule]
      additionalProperties: false
      properties: &report_properties
        title: {type: string, minLength: 1, maxLength: 200}
        board: {type: string, description: "Name of a dashboard. A report has a board, a saved query or a query."}
        saved_query: {type: string, description: Name of a saved query.}
        query: {type: string, maxLength: 16384}
        schedule:
          type: object
          required: [every]
          additionalProperties: false
          properties:
            every: {enum: [day, week, month], description: "month: on its first day."}
            weekday: {enum: [monday, tuesday, wednesday, thursday, friday, saturday, sunday], description: "For week. Default: monday."}
            hour: {type: integer, minimum: 0, maximum: 23, default: 8}
            timezone: {type: string, default: UTC, examples: [Europe/Berlin]}
        own_periods: {type: boolean, description: "Keep the time ranges of the queries. Default: the day, week or month before."}
        emails: {type: array, maxItems: 50, items: {type: string}}
        channels: {type: array, maxItems: 50, items: {type: string}, description: Names of notification channels.}
        language: {enum: [en, de, es, fr, zh], default: en}
        since: {type: string, format: date-time, description: When the schedule was set. Ignored in a request.}
      examples:
        - {title: Weekly numbers, board: growth, schedule: {every: week, timezone: Europe/Berlin}, emails: [ada@example.com]}
    Report:
      type: object
      required: [name, index, title, schedule, emails, channels]
      additionalProperties: false
      properties:
        <<: *report_properties
        name: {type: string}
        index: {type: integer, minimum: 1, description: Index of the log entry.}
        next: {type: string, format: date-time, description: When it is due again.}
        sent: {type: string, format: date-time, description: When it was last sent to somebody.}
        failed: {type: object, additionalProperties: {type: string}, description: "Who did not get the latest one, and why."}
        unsubscribed: {type: array, items: {type: string}, description: Addresses that get no mail because their readers said so.}
        error: {type: string, description: Why it cannot be sent. It is tried again.}
    Key:
      type: object
      required: [id, name, kind]
      properties:
        id: {type: string}
        name: {type: string}
        kind: {enum: [write, read, collect, admin]}
        source: {type: string}
        made: {type: string, format: date-time}
        origins: {type: array, items: {type: string}}
        events: {type: array, items: {type: string}}
        rate: {type: number}
        address_rate: {type: number}
        static: {type: boolean, description: Set on the command line.}
        creator: {type: string, description: "ID of the member who created the key, or the key that created it."}
        server_side: {type: boolean}
        verify_identity: {type: boolean}
        identity_secret: {type: string, description: Signs user IDs. Only in the response that creates the key.}
    LeftBehind:
      type: array
      description: Keys and public links whose creator could no longer create them. They work until somebody revokes them.
      items:
        type: object
        required: [kind, name, path, creator]
        additionalProperties: false
        properties:
          kind: {enum: [write key, read key, collect key, admin key, public link]}
          name: {type: string}
          project: {type: string, description: Set if it is in another project.}
          path: {type: string, description: "DELETE revokes it. In another project, it comes after /p/PROJECT."}
          creator: {type: string, description: ID of the member.}
          by: {type: string, description: "Name of the member, unless the account was deleted."}
    Versions:
      type: object
      required: [min, max]
      properties: {min: {type: integer}, max: {type: integer}}
    Vote:
      type: object
      required: [node, voter]
      properties: {node: {type: string}, voter: {type: boolean}}
    Cluster:
      type: object
      required: [cluster, leader, term, command_version, nodes]
      properties:
        cluster: {type: string, description: Id of the cluster.}
        leader: {type: string, description: Empty if there is none.}
        term: {type: integer}
        command_version: {type: integer, description: Newest log entry version that all members understand.}
        nodes:
          type: array
          items:
            type: object
            required: [id, address, http, voter, state, applied_index, lag, silent_seconds, version]
            properties:
              id: {type: string}
              address: {type: string, description: Address for other nodes.}
              http: {type: string, description: URL for clients.}
              voter: {type: boolean}
              state: {enum: [leader, follower, learner, stalled, unreachable, unknown], description: A learner has no vote. A stalled node responds but receives no entries.}
              applied_index: {type: integer}
              lag: {type: integer, description: Log entries that the node has yet to apply.}
              silent_seconds: {type: [number, "null"], description: Seconds since the node last responded to the leader.}
              version: {type: string}
