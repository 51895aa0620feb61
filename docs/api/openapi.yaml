openapi: 3.1.0
info:
  title: numax API
  description: Manages one running numax node. See docs/guides/api.md.
  license:
    name: Apache-2.0
    identifier: Apache-2.0
  version: '1'
servers:
- url: http://127.0.0.1:9102
paths:
  /api/v1/claims:
    get:
      tags:
      - claims
      summary: List claims and unmarked attempts
      description: This is a local read, so it can be stale.
      operationId: list_claims
      parameters:
      - name: prefix
        in: query
        description: Only keys with this prefix.
        required: false
        schema:
          type: string
      - name: attempts
        in: query
        description: Only attempts that are not marked as won.
        required: false
        schema:
          type: boolean
      - name: cursor
        in: query
        description: The `next` field of the previous page.
        required: false
        schema:
          type: string
      - name: limit
        in: query
        description: The number of keys to read, from 1 to 1000. The default is 1000.
        required: false
        schema:
          type: integer
          minimum: 0
      responses:
        '200':
          description: One page
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ClaimPage'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/claims/{key}:
    delete:
      tags:
      - claims
      summary: Release a claim
      description: Removes one owner's claim and unmarked attempts. Removing an attempt needs a majority of the voters. An owner that has neither gets 404.
      operationId: release_claim
      parameters:
      - name: key
        in: path
        required: true
        schema:
          type: string
      - name: owner
        in: query
        description: The owner, escaped as in the list of claims.
        required: true
        schema:
          type: string
      - name: attempts
        in: query
        description: Removes only the owner's unmarked attempts, and keeps a won claim.
        required: false
        schema:
          type: boolean
      responses:
        '200':
          description: The release is committed
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Released'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/cluster:
    get:
      tags:
      - views
      summary: Get the nodes with their links, version vectors and lag
      operationId: get_cluster
      responses:
        '200':
          description: The cluster
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ClusterFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/commands:
    post:
      tags:
      - modules
      summary: Run a command whose files are on the node
      description: |-
        Only on the control socket. The response is a sequence of frames: a type byte, a big-endian 32-bit length, and the payload.
        Type 1 is stdout and type 2 is stderr. Type 0 comes last and holds a JSON object with `code` or `problem`.
      operationId: run_local_command
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Command'
        required: true
      responses:
        '200':
          description: The command's output
          content:
            application/vnd.numax.frames: {}
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/config:
    get:
      tags:
      - node
      summary: List the effective settings
      operationId: get_config
      responses:
        '200':
          description: The settings, without secrets
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/SettingFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/convergence:
    get:
      tags:
      - views
      summary: Get the rows that differ between nodes
      operationId: get_convergence
      parameters:
      - name: compare
        in: query
        description: Compares all rows with each linked peer first. This changes no data.
        required: false
        schema:
          type: boolean
      responses:
        '200':
          description: The latest findings
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Convergence'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/health:
    get:
      tags:
      - node
      summary: Check whether the node needs a restart
      operationId: get_health
      responses:
        '200':
          description: The node is alive
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
        4XX:
          $ref: '#/components/responses/Problem'
        '503':
          description: The node cannot write until it is restarted
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/history:
    get:
      tags:
      - keys
      summary: List the changes of a key
      description: The node searches its log and its archive, which can take long.
      operationId: get_history
      parameters:
      - name: key
        in: query
        description: The key. Write a backslash as `\\`, and any byte as `\xNN`.
        required: false
        schema:
          type: string
      - name: family
        in: query
        description: Only this family.
        required: false
        schema:
          type: string
      - name: from
        in: query
        description: 'Only changes at or after this time: RFC 3339, or a form such as `10m ago`. It shortens the search in a long archive.'
        required: false
        schema:
          type: string
      - name: limit
        in: query
        description: The number of changes, from 1 to 1000. The default is 20. The list also ends after about 16 MiB of values.
        required: false
        schema:
          type: integer
          minimum: 0
      responses:
        '200':
          description: The latest changes, newest first
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/KeyHistory'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/import:
    post:
      tags:
      - keys
      summary: Set many keys
      description: |-
        Each line is a JSON object with `family`, `key` and `value`. A document may also have `update`. Nothing is written if a line is invalid. At most 64 MiB.
        Claims go through the vote, and `lines` lists those that were refused.
      operationId: import_keys
      parameters:
      - name: dry_run
        in: query
        description: Validates the lines and writes nothing.
        required: false
        schema:
          type: boolean
      - name: first_line
        in: query
        description: The number that error messages give to the first line, for a file that is sent in parts. The default is 1.
        required: false
        schema:
          type: integer
          format: int32
          minimum: 0
      - name: escaped
        in: query
        description: |-
          In a line without the field `escaped`, a backslash starts an escape. Exports of 0.2.2 and earlier need it. Without this or
          `plain_strings`, a line that can be read in both ways is refused.
        required: false
        schema:
          type: boolean
      - name: plain_strings
        in: query
        description: In a line without the field `escaped`, strings are taken as JSON defines them.
        required: false
        schema:
          type: boolean
      - name: preview
        in: query
        description: Writes nothing, and returns the outcome of each line. An invalid line does not fail the request.
        required: false
        schema:
          type: boolean
      - name: open_file
        in: query
        description: The `open_file` field of the previous part's result, if it has one.
        required: false
        schema:
          type: integer
          format: int32
          minimum: 0
      requestBody:
        content:
          text/plain:
            schema:
              type: string
        required: true
      responses:
        '200':
          description: The keys are committed
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Imported'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/keys:
    get:
      tags:
      - keys
      summary: List keys
      operationId: list_keys
      parameters:
      - name: prefix
        in: query
        description: Only keys with this prefix.
        required: false
        schema:
          type: string
      - name: family
        in: query
        description: Only keys of this family. Without it, all replicated families; `local` selects the node-local keys.
        required: false
        schema:
          type: string
      - name: cursor
        in: query
        description: The `next` field of the previous page.
        required: false
        schema:
          type: string
      - name: limit
        in: query
        description: The page size, from 1 to 1000. The default is 1000.
        required: false
        schema:
          type: integer
          minimum: 0
      - name: values
        in: query
        description: |-
          Includes the values. A page then ends after about 4 MiB, and a file has one entry for each piece of its content. All pages
          show the same moment. A page fails with 409 if it is requested more than ten minutes after the previous one.
        required: false
        schema:
          type: boolean
      - name: local
        in: query
        description: 'Without `family`: also lists the node-local keys, after the others.'
        required: false
        schema:
          type: boolean
      - name: at
        in: query
        description: 'Lists the keys as they were at this time: RFC 3339, or a form such as `10m ago`. Later pages keep the time of the first.'
        required: false
        schema:
          type: string
      responses:
        '200':
          description: One page
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/KeyPage'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/keys/{key}:
    get:
      tags:
      - keys
      summary: Read a key
      operationId: get_key
      parameters:
      - name: key
        in: path
        required: true
        schema:
          type: string
      - name: family
        in: query
        description: Only this family.
        required: false
        schema:
          type: string
      - name: rows
        in: query
        description: Returns the stored rows with their writers, times and sizes.
        required: false
        schema:
          type: boolean
      - name: row
        in: query
        description: 'With `rows`: only the row with this name.'
        required: false
        schema:
          type: string
      - name: limit
        in: query
        description: 'With `rows`: the maximum number of rows.'
        required: false
        schema:
          type: integer
          minimum: 0
      - name: unset
        in: query
        description: Also returns families in which the key is unset.
        required: false
        schema:
          type: boolean
      - name: at
        in: query
        description: |-
          Reads the key as it was at this time: RFC 3339, or a form such as `10m ago`. Each value then has the fields `at` and
          `notes`, as a page of keys has.
        required: false
        schema:
          type: string
      responses:
        '200':
          description: The value in each family that has the key
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/KeyFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
    put:
      tags:
      - keys
      summary: Set a key
      description: Replaces the whole value. A counter is changed by the difference; lowering one of the family `counters` gets 409.
      operationId: set_key
      parameters:
      - name: key
        in: path
        required: true
        schema:
          type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/NewValue'
        required: true
      responses:
        '204':
          description: The value is committed
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
    delete:
      tags:
      - keys
      summary: Delete a key
      description: Counters cannot be deleted, and get 422.
      operationId: delete_key
      parameters:
      - name: key
        in: path
        required: true
        schema:
          type: string
      - name: family
        in: query
        description: Only this family. Without it, the key is deleted in every family.
        required: false
        schema:
          type: string
      responses:
        '204':
          description: The key was deleted
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/locks:
    get:
      tags:
      - locks
      summary: List the names that are locked
      description: This is a local read, so it can be stale. Most holds last only milliseconds.
      operationId: list_locks
      responses:
        '200':
          description: The holds
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/LockList'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/locks/{module}/{name}:
    delete:
      tags:
      - locks
      summary: Release a lock without its holder
      description: |-
        The node takes over all locks of the holder, whose running turns fail. A hold that cannot be taken over is only removed.
        Its holder's unconfirmed writes can then still arrive, and break the rule that the lock protects.
        The release needs a majority of the voters. A name that is not locked gets 404.
      operationId: release_lock
      parameters:
      - name: module
        in: path
        required: true
        schema:
          type: string
      - name: name
        in: path
        required: true
        schema:
          type: string
      - name: kind
        in: query
        description: '`once` for a key of `turn.once`. The default is `lock`.'
        required: false
        schema:
          type: string
          description: The call that took a lock. The names of `lock` and the keys of `once` are separate.
          enum:
          - lock
          - once
      responses:
        '200':
          description: The holds that have ended
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/LockList'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/logs:
    get:
      tags:
      - logs
      summary: List recent log records
      operationId: list_logs
      parameters:
      - name: module
        in: query
        description: Only records about this module.
        required: false
        schema:
          type: string
      - name: level
        in: query
        description: Only records that are at least this severe.
        required: false
        schema:
          $ref: '#/components/schemas/Level'
      responses:
        '200':
          description: The last 256 KiB of records, oldest first
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/LogRecord'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/logs/stream:
    get:
      tags:
      - logs
      summary: Stream log records
      description: |-
        Sends the recent records and then new ones as server-sent events, each with one `LogRecord` as its data.
        If the client falls behind, a `gap` event holds the number of records that it missed.
      operationId: stream_logs
      parameters:
      - name: module
        in: query
        description: Only records about this module.
        required: false
        schema:
          type: string
      - name: level
        in: query
        description: Only records that are at least this severe.
        required: false
        schema:
          $ref: '#/components/schemas/Level'
      responses:
        '200':
          description: An endless stream
          content:
            text/event-stream:
              schema:
                type: string
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/metrics:
    get:
      tags:
      - node
      summary: Get the metrics
      operationId: get_metrics
      responses:
        '200':
          description: The Prometheus text format
          content:
            text/plain:
              schema:
                type: string
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/modules:
    get:
      tags:
      - modules
      summary: List the modules
      operationId: list_modules
      responses:
        '200':
          description: Modules and running commands, failed ones first
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/ModuleFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
    post:
      tags:
      - modules
      summary: Add or replace a module that the form names
      description: The same as `PUT /api/v1/modules/{name}`, with the name in the part `name`.
      operationId: post_module
      parameters:
      - name: dry_run
        in: query
        description: Checks and compiles the upload, then discards it. The module's `init` does not run.
        required: false
        schema:
          type: boolean
      - name: stage
        in: query
        description: Checks, compiles and stores the upload, but does not switch to it.
        required: false
        schema:
          type: boolean
      requestBody:
        content:
          multipart/form-data:
            schema:
              $ref: '#/components/schemas/ModuleForm'
        required: true
      responses:
        '200':
          description: The module was replaced, staged or checked
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Uploaded'
        '201':
          description: The module was added
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Uploaded'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/modules/{name}:
    get:
      tags:
      - modules
      summary: Get one module
      operationId: get_module
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The module
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ModuleFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
    put:
      tags:
      - modules
      summary: Add or replace a module
      description: |-
        Responds when the new version runs. If it cannot start, the old version keeps running. A stopped module stays stopped.
        An invalid upload gets 422. A taken route, a failed `init` or a concurrent change gets 409.
      operationId: upload_module
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
          pattern: ^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$
      - name: dry_run
        in: query
        description: Checks and compiles the upload, then discards it. The module's `init` does not run.
        required: false
        schema:
          type: boolean
      - name: stage
        in: query
        description: Checks, compiles and stores the upload, but does not switch to it.
        required: false
        schema:
          type: boolean
      requestBody:
        content:
          multipart/form-data:
            schema:
              $ref: '#/components/schemas/ModuleForm'
        required: true
      responses:
        '200':
          description: The module was replaced, staged or checked
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Uploaded'
        '201':
          description: The module was added
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Uploaded'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
    delete:
      tags:
      - modules
      summary: Remove an uploaded module
      description: Stops the module and deletes its versions. Its keys stay.
      operationId: remove_module
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      responses:
        '204':
          description: The module was removed
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/modules/{name}/activate:
    post:
      tags:
      - modules
      summary: Switch to a staged or previous version
      operationId: activate_module
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/Activation'
        required: true
      responses:
        '200':
          description: The version is active
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ModuleFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/modules/{name}/checks:
    get:
      tags:
      - modules
      summary: Run a module's checks
      description: |-
        Runs the queries under `[checks]` and `[checks.settled]` in the module's policy, each for at most 10 s. The status is 200 even if
        a check fails.
      operationId: run_checks
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      - name: skip_settled
        in: query
        description: Leaves out the checks under `[checks.settled]`.
        required: false
        schema:
          type: boolean
      responses:
        '200':
          description: The result of each check
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/CheckResults'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/modules/{name}/reload:
    post:
      tags:
      - modules
      summary: Reload a module from its files on the node
      operationId: reload_module
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The module was reloaded
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ModuleFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/modules/{name}/run:
    post:
      tags:
      - modules
      summary: Upload a command and run it once
      description: |-
        The command ends if the client disconnects. With `Accept: application/vnd.numax.frames` the output is streamed
        in the format of `POST /api/v1/commands`.
      operationId: run_uploaded_command
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      requestBody:
        content:
          multipart/form-data:
            schema:
              $ref: '#/components/schemas/ModuleForm'
        required: true
      responses:
        '200':
          description: The command has exited
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/CommandResult'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/modules/{name}/sql:
    get:
      tags:
      - modules
      summary: Query a module's tables
      description: Runs one SELECT statement with the limits of the module's own queries. An invalid statement, or one that exceeds a limit, gets 422.
      operationId: query_tables
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      - name: statement
        in: query
        description: One SELECT statement in SQLite's dialect.
        required: true
        schema:
          type: string
      - name: parameters
        in: query
        description: A JSON array with one string, number or null for each placeholder.
        required: false
        schema:
          type: string
      - name: explain
        in: query
        description: Returns the query plan and does not run the statement.
        required: false
        schema:
          type: boolean
      responses:
        '200':
          description: The rows, or the query plan
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/SqlResult'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/modules/{name}/start:
    post:
      tags:
      - modules
      summary: Start a stopped module
      operationId: start_module
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The module is no longer stopped
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ModuleFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/modules/{name}/stop:
    post:
      tags:
      - modules
      summary: Stop a module
      description: An uploaded module stays stopped after a restart. A configured module starts again with the node.
      operationId: stop_module
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The module is stopped
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ModuleFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/node:
    get:
      tags:
      - node
      summary: Get the node's status
      operationId: get_node
      responses:
        '200':
          description: The status
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/NodeFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/nodes/{node}:
    get:
      tags:
      - peers
      summary: Find a node by its name or id
      description: Searches this node, the members, and the former members that it or its peers remember. A name that several nodes have is a 409.
      operationId: find_node
      parameters:
      - name: node
        in: path
        description: The name, the id, or its first eight digits
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The node
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/FoundNode'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/nodes/{node}/retire:
    post:
      tags:
      - peers
      summary: Remove a node from the cluster permanently
      description: |-
        `numax retire` signs and sends this request. A running node first hands its writes to a peer. A running voter is a 409 if
        claims would lack a majority without it, unless `ignore_voters` is set.
      operationId: retire_node
      parameters:
      - name: node
        in: path
        description: The name, the id, or its first eight digits
        required: true
        schema:
          type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/RetireRequest'
        required: true
      responses:
        '200':
          description: The node is retired
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/RetiredNode'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/operations:
    get:
      tags:
      - views
      summary: Poll the latest operations
      description: The node records for a filter from the first request until ten seconds after the last. The first response is empty.
      operationId: list_operations
      parameters:
      - name: prefix
        in: query
        description: Only keys with this prefix.
        required: false
        schema:
          type: string
      - name: peer
        in: query
        description: Only operations written by the node with this name, or with this id. The first eight digits are enough.
        required: false
        schema:
          type: string
      - name: family
        in: query
        description: Only this family.
        required: false
        schema:
          type: string
      responses:
        '200':
          description: A sample of the operations
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/OperationPage'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/operations/stream:
    get:
      tags:
      - views
      summary: Stream operations
      description: |-
        Sends server-sent events, each with one `Operation` as its data. A `gap` event holds the number of matching operations
        that were not sent, because of sampling or because the client fell behind.
      operationId: stream_operations
      parameters:
      - name: prefix
        in: query
        description: Only keys with this prefix.
        required: false
        schema:
          type: string
      - name: peer
        in: query
        description: Only operations written by the node with this name, or with this id. The first eight digits are enough.
        required: false
        schema:
          type: string
      - name: family
        in: query
        description: Only this family.
        required: false
        schema:
          type: string
      responses:
        '200':
          description: An endless stream
          content:
            text/event-stream:
              schema:
                type: string
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/overview:
    get:
      tags:
      - views
      summary: Get the state of the node and its cluster in one line
      operationId: get_overview
      responses:
        '200':
          description: The summary
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Overview'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/peer-addresses:
    get:
      tags:
      - peers
      summary: List the added peer addresses
      operationId: list_peer_addresses
      responses:
        '200':
          description: The addresses
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/PeerAddress'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/peers:
    get:
      tags:
      - peers
      summary: List the other members of the cluster
      operationId: list_peers
      parameters:
      - name: state
        in: query
        description: Only members in this state.
        required: false
        schema:
          type: string
      responses:
        '200':
          description: The members
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/MemberFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
    post:
      tags:
      - peers
      summary: Add a peer address
      description: The node dials the address from now on, also after a restart. A node without a cluster responds with 409.
      operationId: add_peer
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/PeerAddress'
        required: true
      responses:
        '202':
          description: The address is stored
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/PeerAddress'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/peers/{peer}:
    get:
      tags:
      - peers
      summary: Get one member
      operationId: get_peer
      parameters:
      - name: peer
        in: path
        description: The member's id or name
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The member
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/MemberFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
    delete:
      tags:
      - peers
      summary: Remove an added peer address
      description: A node that is running at the address stays a member. To remove it, use `numax retire`.
      operationId: remove_peer
      parameters:
      - name: peer
        in: path
        description: The address that was added
        required: true
        schema:
          type: string
      responses:
        '204':
          description: The address was removed
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/queues:
    get:
      tags:
      - jobs
      summary: List the job queues
      description: The numbers of jobs cover the whole cluster. This is a local read, so it can be stale.
      operationId: list_queues
      responses:
        '200':
          description: The queues
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/QueueList'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/queues/resume:
    post:
      tags:
      - jobs
      summary: Let a restored node run jobs
      description: Jobs that finished after the backup run again. A node that is not paused by a restore gets 409.
      operationId: resume_after_restore
      responses:
        '200':
          description: The queues
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/QueueList'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/queues/{module}/{queue}/cancel:
    post:
      tags:
      - jobs
      summary: Cancel jobs
      description: Removes one job, or all in a state. A running job cannot be cancelled. A request that changes no job gets 404 or 409.
      operationId: cancel_jobs
      parameters:
      - name: module
        in: path
        required: true
        schema:
          type: string
      - name: queue
        in: path
        required: true
        schema:
          type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/JobSelection'
        required: true
      responses:
        '200':
          description: The change is committed
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/JobsChanged'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/queues/{module}/{queue}/jobs:
    get:
      tags:
      - jobs
      summary: List the jobs of a queue
      operationId: list_jobs
      parameters:
      - name: module
        in: path
        required: true
        schema:
          type: string
      - name: queue
        in: path
        required: true
        schema:
          type: string
      - name: state
        in: query
        description: Only jobs in this state.
        required: false
        schema:
          type: string
          description: The state of a job. A finished or cancelled job is not stored.
          enum:
          - waiting
          - running
          - failed
      - name: cursor
        in: query
        description: The `next` field of the previous page.
        required: false
        schema:
          type: string
      - name: limit
        in: query
        description: The most jobs on the page, from 1 to 1000. The default is 100.
        required: false
        schema:
          type: integer
          minimum: 0
      responses:
        '200':
          description: One page
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/JobPage'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
    post:
      tags:
      - jobs
      summary: Enqueue a job
      description: |-
        The body is the job's payload: any JSON of at most 64 KiB, which is stored as it is. Without a body, the payload is the time
        of the queue's latest occurrence, or `null` if the queue has no schedule. The job is due at once. The module must run on this
        node; otherwise the request gets 404 or 409. After a 504, the job is stored, but has too few copies.
      operationId: enqueue_job
      parameters:
      - name: module
        in: path
        required: true
        schema:
          type: string
      - name: queue
        in: path
        required: true
        schema:
          type: string
      requestBody:
        content:
          application/json:
            schema: {}
      responses:
        '200':
          description: The job is stored
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/JobDetail'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/queues/{module}/{queue}/jobs/{id}:
    get:
      tags:
      - jobs
      summary: Get a job with its payload
      description: A job that has finished or was cancelled gets 404.
      operationId: get_job
      parameters:
      - name: module
        in: path
        required: true
        schema:
          type: string
      - name: queue
        in: path
        required: true
        schema:
          type: string
      - name: id
        in: path
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The job
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/JobDetail'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/queues/{module}/{queue}/pause:
    post:
      tags:
      - jobs
      summary: Pause a queue on all nodes
      description: Running attempts continue, and modules can still enqueue. A queue that is paused already gets 409.
      operationId: pause_queue
      parameters:
      - name: module
        in: path
        required: true
        schema:
          type: string
      - name: queue
        in: path
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The queue
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/QueueFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/queues/{module}/{queue}/resume:
    post:
      tags:
      - jobs
      summary: Resume a paused queue
      description: A queue that is not paused gets 409.
      operationId: resume_queue
      parameters:
      - name: module
        in: path
        required: true
        schema:
          type: string
      - name: queue
        in: path
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The queue
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/QueueFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/queues/{module}/{queue}/retry:
    post:
      tags:
      - jobs
      summary: Retry jobs
      description: |-
        Makes one job, or all in a state, due now. A failed job gets all its attempts again. A request that changes no job gets
        404 or 409.
      operationId: retry_jobs
      parameters:
      - name: module
        in: path
        required: true
        schema:
          type: string
      - name: queue
        in: path
        required: true
        schema:
          type: string
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/JobSelection'
        required: true
      responses:
        '200':
          description: The change is committed
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/JobsChanged'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/ready:
    get:
      tags:
      - node
      summary: Check whether the node can serve requests
      operationId: get_ready
      responses:
        '200':
          description: The node is ready
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
        4XX:
          $ref: '#/components/responses/Problem'
        '503':
          description: The node is not ready
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Health'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/releases:
    get:
      tags:
      - modules
      summary: List the releases
      operationId: list_releases
      parameters:
      - name: module
        in: query
        description: Lists only the releases of this module.
        required: false
        schema:
          type: string
      responses:
        '200':
          description: The verified releases that the node keeps
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ReleaseList'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/releases/{name}:
    post:
      tags:
      - modules
      summary: Publish a release, a rollback or a removal
      description: |-
        The node verifies the record, starts the version and runs the checks. Only then does it store the record, which
        replicates to the other nodes. An untrusted key gets 403, an outdated record 409, and a failed check 422.
      operationId: publish_release
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      - name: dry_run
        in: query
        description: Verifies and compiles the release, then discards it. Neither `init` nor the checks run.
        required: false
        schema:
          type: boolean
      requestBody:
        content:
          multipart/form-data:
            schema:
              $ref: '#/components/schemas/ReleaseForm'
        required: true
      responses:
        '200':
          description: The node has switched, or has checked the release
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/Uploaded'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/releases/{name}/missing:
    post:
      tags:
      - modules
      summary: Find the files of a release that the node lacks
      description: The body lists the SHA-256 of each file, in hexadecimal.
      operationId: find_missing_files
      parameters:
      - name: name
        in: path
        required: true
        schema:
          type: string
      requestBody:
        content:
          application/json:
            schema:
              type: array
              items:
                type: string
        required: true
      responses:
        '200':
          description: The hashes of the files to send
          content:
            application/json:
              schema:
                type: array
                items:
                  type: string
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/snapshot:
    post:
      tags:
      - snapshots
      summary: Create a snapshot
      description: Responds when the snapshot is complete. The node keeps serving meanwhile.
      operationId: create_snapshot
      parameters:
      - name: location
        in: query
        description: A folder or bucket other than the node's `snapshot_dir`. Only on the control socket.
        required: false
        schema:
          type: string
      responses:
        '201':
          description: The new snapshot
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/SnapshotFacts'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/snapshots:
    get:
      tags:
      - snapshots
      summary: List the snapshots
      operationId: list_snapshots
      parameters:
      - name: verify
        in: query
        description: Reads every file and compares it with the manifest.
        required: false
        schema:
          type: boolean
      responses:
        '200':
          description: The snapshots, oldest first
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/ListedSnapshot'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/telemetry:
    get:
      tags:
      - node
      summary: Get the telemetry report
      description: The node sends this report only if telemetry is enabled.
      operationId: get_telemetry
      responses:
        '200':
          description: The report
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/TelemetryReport'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/throughput:
    get:
      tags:
      - views
      summary: Get the last hour of throughput and latency
      operationId: get_throughput
      parameters:
      - name: limit
        in: query
        description: Only this many of the newest samples.
        required: false
        schema:
          type: integer
          minimum: 0
      responses:
        '200':
          description: One sample per five seconds, oldest first
          content:
            application/json:
              schema:
                type: array
                items:
                  $ref: '#/components/schemas/Sample'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/undo:
    post:
      tags:
      - keys
      summary: Take back what changed in a period
      description: |-
        Gives each entry under the prefixes the value that it had before the period, unless it was changed again afterwards. Without
        `write`, the response is a preview. Each line of the response is one event, and the last is `finished` or `failed`. The undo ends
        if the client disconnects, and can be run again with the times from its `started` event.
      operationId: undo_changes
      requestBody:
        content:
          application/json:
            schema:
              $ref: '#/components/schemas/UndoRequest'
        required: true
      responses:
        '200':
          description: The events, as JSON lines
          content:
            application/x-ndjson:
              schema:
                $ref: '#/components/schemas/UndoEvent'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/values:
    get:
      tags:
      - views
      summary: List values with a preview and their last change
      description: The page may be a second old. `/api/v1/keys` returns current and complete values.
      operationId: list_values
      parameters:
      - name: prefix
        in: query
        description: Only keys with this prefix.
        required: false
        schema:
          type: string
      - name: family
        in: query
        description: Only this replicated family.
        required: false
        schema:
          type: string
      - name: cursor
        in: query
        description: The `next` field of the previous page.
        required: false
        schema:
          type: string
      responses:
        '200':
          description: A page of values
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/SummaryPage'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
  /api/v1/values/detail:
    get:
      tags:
      - views
      summary: Get the first rows of a value with their authors
      operationId: get_value_detail
      parameters:
      - name: family
        in: query
        description: The family of the value.
        required: true
        schema:
          type: string
      - name: key
        in: query
        description: The escaped key.
        required: true
        schema:
          type: string
      responses:
        '200':
          description: The value
          content:
            application/json:
              schema:
                $ref: '#/components/schemas/ValueDetail'
        4XX:
          $ref: '#/components/responses/Problem'
        5XX:
          $ref: '#/components/responses/Problem'
components:
  schemas:
    Activation:
      type: object
      description: A request to switch to a version that the node has stored.
      required:
      - version
      properties:
        checks:
          type: array
          items:
            type: string
          description: |-
            Requests that the version must pass after its `init` and before it takes traffic. Each is `PATH`, `METHOD PATH`
            or `METHOD PATH JSON`. Their writes are committed.
        provisional:
          type: boolean
          description: |-
            Does not record the serial of the signature, so that an older signed version can still be activated.
            Activate the version again without this flag to record it.
        version:
          type: string
          description: The id of the staged, the active or the previous version.
      additionalProperties: false
    AttemptCounts:
      type: object
      description: Attempts by their result.
      required:
      - done
      - later
      - retried
      - failed
      properties:
        done:
          type: integer
          format: int64
          description: The job finished.
          minimum: 0
        failed:
          type: integer
          format: int64
          description: 'The job failed: the handler gave up, or the last attempt failed.'
          minimum: 0
        later:
          type: integer
          format: int64
          description: The handler postponed the job.
          minimum: 0
        retried:
          type: integer
          format: int64
          description: The attempt failed, and another one follows.
          minimum: 0
    AuthorityKind:
      type: string
      description: Which certificate authority a cluster uses.
      enum:
      - operator
      - development
    Cause:
      type: string
      description: Why a row differs.
      enum:
      - damaged-rows
      - two-batches
      - unknown
    CheckOutcome:
      type: string
      description: |-
        A check has `passed` if it returns no rows, and `failed` if it returns some. An `error` is a statement that is invalid or
        exceeds a limit.
      enum:
      - passed
      - failed
      - error
    CheckResult:
      type: object
      description: The result of one check.
      required:
      - name
      - settled
      - statement
      - outcome
      - result
      - truncated
      properties:
        error:
          type:
          - string
          - 'null'
          description: Why the check could not run.
        name:
          type: string
          description: The check's key in the policy.
        outcome:
          $ref: '#/components/schemas/CheckOutcome'
          description: Whether the rule holds.
        result:
          $ref: '#/components/schemas/SqlResult'
          description: The rows that break the rule, at most 100.
        settled:
          type: boolean
          description: Whether it is under `[checks.settled]`.
        statement:
          type: string
          description: Its SELECT statement.
        truncated:
          type: boolean
          description: Whether the statement has more rows than those.
    CheckResults:
      type: object
      description: The results of a module's checks on one node.
      required:
      - checks
      properties:
        checks:
          type: array
          items:
            $ref: '#/components/schemas/CheckResult'
          description: |-
            In the order of the policy, with the settled checks last. If rows of a database are set aside, the failed check
            `_set_aside` follows.
    ClaimFacts:
      type: object
      description: A won claim or an unmarked attempt, as one node knows it.
      required:
      - key
      - owner
      - won
      - node
      - time_ms
      properties:
        expires_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: When the nodes will remove it, in Unix milliseconds. Null without a time to live.
          minimum: 0
        key:
          type: string
          description: The key. Control characters and invalid UTF-8 are written `\xNN`, and a backslash is doubled.
        node:
          type: string
          description: The name of the node that made it, or the first eight digits of that node's id.
        owner:
          type: string
          description: The owner, escaped like the key.
        time_ms:
          type: integer
          format: int64
          description: When it was made, in Unix milliseconds.
          minimum: 0
        won:
          type: boolean
          description: False for an attempt. Its vote is still running, or its node stopped during the vote.
    ClaimPage:
      type: object
      description: A page of claims and attempts, ordered by key.
      required:
      - claims
      properties:
        claims:
          type: array
          items:
            $ref: '#/components/schemas/ClaimFacts'
          description: The claims and attempts. A page can be empty although it is not the last.
        next:
          type:
          - string
          - 'null'
          description: The cursor of the next page. Null on the last page.
    ClusterFacts:
      type: object
      description: The cluster as one node sees it.
      required:
      - nodes
      - links
      properties:
        links:
          type: array
          items:
            $ref: '#/components/schemas/LinkFacts'
          description: The links of this node and of the nodes that report to it. Each pair appears once.
        nodes:
          type: array
          items:
            $ref: '#/components/schemas/ClusterNode'
          description: All members, including this node and those that are down. Nodes with a problem come first, then by name.
    ClusterNode:
      type: object
      description: One node. A node that has no link with this one reports nothing about itself.
      required:
      - id
      - name
      - is_self
      - state
      - address
      properties:
        address:
          type: string
          description: The cluster address, or empty.
        clock_offset_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: How far the node's clock is ahead of this node's, in milliseconds, if reported. Negative if it is behind.
        commit:
          type:
          - string
          - 'null'
          description: The first 8 digits of the commit of its numax, or `unknown`, if reported.
        commit_date:
          type:
          - string
          - 'null'
          description: The date of that commit as `YYYY-MM-DD`, if reported.
        id:
          type: string
          description: The node id.
        is_self:
          type: boolean
          description: Whether this is the node that was asked.
        lacks:
          type:
          - integer
          - 'null'
          format: int64
          description: The number of batches that the node has not confirmed, if measured.
          minimum: 0
        lag_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: The age of the oldest such batch, in milliseconds.
          minimum: 0
        modules:
          type:
          - object
          - 'null'
          description: The SHA-256 of each running module's component by module name, if reported.
          additionalProperties:
            type: string
          propertyNames:
            type: string
        name:
          type: string
          description: The node name, or the start of its id.
        ops_per_s:
          type:
          - number
          - 'null'
          format: double
          description: Operations written on that node per second, if reported.
        rtt_us:
          type:
          - integer
          - 'null'
          format: int64
          description: The round-trip time from this node, in microseconds.
          minimum: 0
        started_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: The start time in Unix milliseconds, if reported.
          minimum: 0
        state:
          type: string
          description: '`alive`, `suspect`, `dead` or `left`.'
        storage_trouble:
          type:
          - string
          - 'null'
          description: Why the node cannot store the writes of its peers, if it reports that.
        transfers:
          type: array
          items:
            $ref: '#/components/schemas/TransferProgress'
          description: How much the node has of each release that the asked node is sending. Absent if there is none, or without a report.
        transport:
          type:
          - string
          - 'null'
          description: '`quic` or `tcp`, if the node has a link with this one.'
        vector:
          type:
          - object
          - 'null'
          description: 'The version vector, if reported: the number of applied batches by the id of the node that wrote them.'
          additionalProperties:
            type: integer
            format: int64
            minimum: 0
          propertyNames:
            type: string
        version:
          type:
          - string
          - 'null'
          description: The numax version, if reported.
        versions:
          type:
          - object
          - 'null'
          description: The version and state of each module by module name, if reported.
          additionalProperties:
            $ref: '#/components/schemas/ModuleVersion'
          propertyNames:
            type: string
    Command:
      type: object
      description: A command whose files are on the node's machine.
      required:
      - path
      - env
      properties:
        env:
          type: array
          items:
            type: array
            items:
              type: string
          description: Environment variables, as pairs of name and value.
        input:
          $ref: '#/components/schemas/CommandInput'
          description: Arguments and standard input.
        name:
          type:
          - string
          - 'null'
          description: The module name. The default is the component's file name without the extension.
        path:
          type: string
          description: The path of the component.
        policy:
          type:
          - string
          - 'null'
          description: The path of the policy. The default is the file next to the component.
      additionalProperties: false
    CommandInput:
      type: object
      description: What a command is given. Its policy must grant each part that is not empty.
      properties:
        args:
          type: array
          items:
            type: string
          description: The arguments, without the command's name.
        stdin:
          type: string
          format: byte
          description: All of standard input. JSON has it in Base64.
      additionalProperties: false
    CommandResult:
      type: object
      description: The result of a command.
      required:
      - exit_code
      - stdout
      - stderr
      - truncated
      properties:
        exit_code:
          type: integer
          format: int32
          description: The command's exit code.
        stderr:
          type: string
          description: The first MiB of standard error.
        stdout:
          type: string
          description: The first MiB of standard output.
        truncated:
          type: boolean
          description: Whether the command printed more than that.
    Comparison:
      type: object
      description: One comparison of this node with its peers.
      required:
      - ended_ms
      - took_ms
      - rows
      - skipped_rows
      - truncated
      - compared
      - not_compared
      properties:
        compared:
          type: array
          items:
            type: string
          description: The names of the peers that were compared.
        ended_ms:
          type: integer
          format: int64
          description: When it ended, in Unix milliseconds.
          minimum: 0
        not_compared:
          type: array
          items:
            $ref: '#/components/schemas/NotCompared'
          description: The members that were not compared.
        rows:
          type: integer
          format: int64
          description: The number of this node's rows that were compared.
          minimum: 0
        skipped_rows:
          type: integer
          format: int64
          description: The number of rows that were skipped because a write to them had not reached both nodes.
          minimum: 0
        took_ms:
          type: integer
          format: int64
          description: How long it took, in milliseconds.
          minimum: 0
        truncated:
          type: boolean
          description: Whether more rows differ than the findings list.
    Convergence:
      type: object
      description: The results of comparing rows between nodes.
      required:
      - comparing
      - findings
      properties:
        comparing:
          type: boolean
          description: Whether a requested comparison is running.
        findings:
          type: array
          items:
            $ref: '#/components/schemas/Finding'
          description: The latest findings of this node and of its linked peers. Those that have not healed come first.
        last:
          oneOf:
          - $ref: '#/components/schemas/Comparison'
            description: The last requested comparison.
          - type: 'null'
    Finding:
      type: object
      description: A row that differs, or that did.
      required:
      - id
      - family
      - key
      - row
      - sides
      - cause
      - explanation
      - next
      - found_ms
      properties:
        cause:
          $ref: '#/components/schemas/Cause'
          description: The cause.
        explanation:
          type: string
          description: The cause in words.
        family:
          type: string
          description: The family of the value.
        found_ms:
          type: integer
          format: int64
          description: When the difference was found, in Unix milliseconds.
          minimum: 0
        healed_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: When the row was found equal again. Null while it differs.
          minimum: 0
        id:
          type: string
          description: Identifies the row on every node.
        key:
          type: string
          description: The escaped key.
        next:
          type: string
          description: What to do.
        row:
          type: string
          description: The row, as `numax inspect` names it.
        sides:
          type: array
          items:
            $ref: '#/components/schemas/Side'
          description: What each node held when the difference was found, ordered by name.
    FoundNode:
      allOf:
      - $ref: '#/components/schemas/KnownNode'
        description: Its id, name and state.
      - type: object
        properties:
          address:
            type:
            - string
            - 'null'
            description: The address that it last advertised, if that is known.
          last_seen_ms:
            type:
            - integer
            - 'null'
            format: int64
            description: When membership last had news of it, in Unix milliseconds. Null for a node that is alive, and if that is unknown.
            minimum: 0
          vote_checked:
            type: boolean
            description: Whether `vote_warning` was checked.
          vote_warning:
            type:
            - string
            - 'null'
            description: What it means for claims if the node is removed, and what to do then. Null if they do not depend on it.
      description: A node that was looked up, with what tells it from another of the same name.
    Health:
      type: object
      description: The result of a health check.
      required:
      - state
      properties:
        state:
          $ref: '#/components/schemas/NodeState'
    HistoryFacts:
      type: object
      description: How far back a node can read its data. Times are Unix milliseconds.
      required:
      - gaps
      - failures
      properties:
        archived_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: The time up to which the log is archived. Null if nothing is.
          minimum: 0
        earliest_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: The earliest time that can be read. Null if there is none, or it is not known yet.
          minimum: 0
        failures:
          type: integer
          format: int64
          description: How many copies, snapshots and prunings of the archive have failed since the node started.
          minimum: 0
        gaps:
          type: array
          items:
            $ref: '#/components/schemas/HistoryGap'
          description: The times that the archive lacks, oldest first.
        period_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: The `history` setting in milliseconds. Null if the node has no log archive.
          minimum: 0
    HistoryGap:
      type: object
      description: A time that the log archive lacks, because of a state transfer, a restore or a long outage of its location.
      required:
      - from_ms
      properties:
        from_ms:
          type: integer
          format: int64
          description: The last time before it that is archived, in Unix milliseconds.
          minimum: 0
        to_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: The first time after it that is archived. Null while the gap is growing.
          minimum: 0
    ImportWarning:
      type: object
      description: A warning about some lines.
      required:
      - lines
      - message
      properties:
        lines:
          type: array
          items:
            type: integer
            format: int64
            minimum: 0
          description: The line numbers.
        message:
          type: string
          description: What happens to them, and what to do.
    Imported:
      type: object
      description: The result of an import.
      required:
      - keys
      properties:
        keys:
          type: integer
          description: The number of keys in the request.
          minimum: 0
        lines:
          type: array
          items:
            $ref: '#/components/schemas/LinePreview'
          description: 'With `preview`: the outcome of each line. Otherwise the claims that were refused.'
        open_file:
          type:
          - integer
          - 'null'
          format: int32
          description: Present if a request with `first_line` ends within a file's lines. Pass it with the next part within a minute.
          minimum: 0
        warnings:
          type: array
          items:
            $ref: '#/components/schemas/ImportWarning'
          description: Lines that may not be stored as their author meant.
    JobDetail:
      allOf:
      - $ref: '#/components/schemas/JobFacts'
        description: The job.
      - type: object
        required:
        - payload
        - payload_escaped
        properties:
          payload:
            type: string
            description: The payload. The SDKs write JSON.
          payload_escaped:
            type: boolean
            description: |-
              True if the payload is not UTF-8. Its invalid bytes and control characters are then written `\xNN`, and a backslash is
              doubled.
      description: One job with its payload.
    JobFacts:
      type: object
      description: One job, without its payload.
      required:
      - id
      - module
      - queue
      - state
      - attempts
      - time_ms
      - node
      - node_id
      properties:
        attempts:
          type: integer
          format: int32
          description: The attempts that have started.
          minimum: 0
        error:
          type:
          - string
          - 'null'
          description: Why the last attempt failed. The text comes from the module.
        id:
          type: string
          description: The id, which its handler also gets.
        key:
          type:
          - string
          - 'null'
          description: The key that it was enqueued with. The text comes from the module.
        module:
          type: string
          description: The module.
        node:
          type: string
          description: The name of the node that runs it, or the first eight digits of that node's id.
        node_id:
          type: string
          description: The id of that node.
        queue:
          type: string
          description: The queue.
        state:
          $ref: '#/components/schemas/JobState'
          description: Its state.
        time_ms:
          type: integer
          format: int64
          description: When it is due, when its attempt started, or when it failed, in Unix milliseconds.
          minimum: 0
    JobPage:
      type: object
      description: A page of jobs, ordered by id.
      required:
      - jobs
      properties:
        jobs:
          type: array
          items:
            $ref: '#/components/schemas/JobFacts'
          description: The jobs.
        next:
          type:
          - string
          - 'null'
          description: The cursor of the next page. Null on the last page.
    JobSelection:
      type: object
      description: The jobs that an action applies to. Give exactly one field.
      properties:
        id:
          type:
          - string
          - 'null'
          description: One job.
          default: null
        state:
          oneOf:
          - $ref: '#/components/schemas/JobState'
            description: All jobs of the queue that are `failed`, or all that are `waiting`.
          - type: 'null'
          default: null
      additionalProperties: false
    JobState:
      type: string
      description: The state of a job. A finished or cancelled job is not stored.
      enum:
      - waiting
      - running
      - failed
    JobsChanged:
      type: object
      description: The result of an action.
      required:
      - jobs
      properties:
        jobs:
          type: integer
          format: int64
          description: The number of jobs that it changed, which is at least 1.
          minimum: 0
    KeyChange:
      type: object
      description: What one batch did to a value.
      required:
      - time
      - time_ms
      - node
      - batch
      - family
      - preview
      - entries
      properties:
        batch:
          type: string
          description: The batch's id, which starts with the writer's id.
        entries:
          type: array
          items:
            type: string
          description: The first ten fields of a map, or elements of a set, that were written or removed.
        family:
          type: string
          description: The family of the value.
        node:
          type: string
          description: The writer's name, or else the start of its id.
        preview:
          type: string
          description: The start of that value as text.
        time:
          type: string
          description: The time by the writer's clock, in RFC 3339.
        time_ms:
          type: integer
          format: int64
          description: The same in Unix milliseconds.
          minimum: 0
        value:
          description: The whole value after the change. Null if it was removed.
    KeyFacts:
      type: object
      description: A key that has a value.
      required:
      - family
      - key
      properties:
        escaped:
          type:
          - boolean
          - 'null'
          description: 'In a page with values: true if the key or the value has an escape. An import needs it to tell escapes from plain backslashes.'
        family:
          type: string
          description: The family of the value.
        key:
          type: string
          description: The key. Control characters and invalid UTF-8 are written `\xNN`, and a backslash is doubled.
        update:
          type:
          - string
          - 'null'
          description: 'In a page of keys, for a document whose value is a string: the document as a Yjs update, in base64.'
        value:
          description: The value, if it was requested.
    KeyHistory:
      type: object
      description: The latest changes of a key.
      required:
      - key
      - changes
      - from
      - more
      - notes
      properties:
        changes:
          type: array
          items:
            $ref: '#/components/schemas/KeyChange'
          description: The changes, newest first.
        from:
          type: string
          description: The start of the period that was searched, in RFC 3339.
        key:
          type: string
          description: The key.
        more:
          type: boolean
          description: Whether that period has earlier changes.
        notes:
          type: array
          items:
            type: string
          description: Warnings about gaps, clocks and time zones.
    KeyPage:
      type: object
      description: A page of keys, ordered by family and then by key.
      required:
      - keys
      properties:
        at:
          type:
          - string
          - 'null'
          description: 'With `at`: the time that was read, in RFC 3339.'
        keys:
          type: array
          items:
            $ref: '#/components/schemas/KeyFacts'
          description: The keys.
        next:
          type:
          - string
          - 'null'
          description: The cursor of the next page. Null on the last page.
        notes:
          type: array
          items:
            type: string
          description: 'With `at`: warnings about gaps, clocks and time zones.'
    KnownMember:
      type: object
      description: A current or former member. A deployment counts it unless it is revoked.
      required:
      - id
      - name
      - revoked
      properties:
        id:
          type: string
          description: The node id.
        name:
          type: string
          description: The node name, or the start of its id.
        revoked:
          type: boolean
          description: Whether it is revoked or retired.
    KnownNode:
      type: object
      description: This node, a member of its cluster, or a former member.
      required:
      - id
      - name
      - state
      properties:
        authority:
          oneOf:
          - $ref: '#/components/schemas/AuthorityKind'
            description: The certificate authority that can retire the node. Null without a cluster.
          - type: 'null'
        id:
          type: string
          description: The node id.
        name:
          type: string
          description: The node name, or empty.
        state:
          type: string
          description: '`alive`, `suspect`, `dead`, `left`, `revoked` or `retired`. It is `absent` for a node that is no longer in the member list.'
    Level:
      type: string
      description: The severity of a log record, most severe first.
      enum:
      - error
      - warn
      - info
      - debug
      - trace
    LineOutcome:
      type: string
      description: The effect of a line on its key.
      enum:
      - added
      - overwritten
      - unchanged
      - refused
    LinePreview:
      type: object
      description: What an import would do with one line.
      required:
      - line
      - outcome
      - detail
      properties:
        detail:
          type: string
          description: The family and the escaped key, or why the line is refused.
        line:
          type: integer
          format: int64
          description: The line number.
          minimum: 0
        outcome:
          $ref: '#/components/schemas/LineOutcome'
          description: The result of comparing the line with the stored value.
    LinkFacts:
      type: object
      description: A connection between two nodes.
      required:
      - from
      - to
      properties:
        from:
          type: string
          description: The id of the node that reported the link.
        rtt_us:
          type:
          - integer
          - 'null'
          format: int64
          description: The round-trip time in microseconds, if measured.
          minimum: 0
        to:
          type: string
          description: The id of the other node.
    ListedSnapshot:
      oneOf:
      - $ref: '#/components/schemas/SnapshotFacts'
        description: A snapshot that can be read.
      - type: object
        description: A snapshot that cannot be read.
        required:
        - id
        - error
        properties:
          error:
            type: string
            description: What is wrong with it.
          id:
            type: string
            description: The snapshot id.
      description: An entry in the list of snapshots.
    LockFacts:
      type: object
      description: One node's hold on one name.
      required:
      - module
      - name
      - kind
      - node
      - node_id
      - since_ms
      - state
      properties:
        can_be_taken_over:
          type: boolean
          description: False for a hold that an older version of numax took. Only its holder can release that without a risk.
        kind:
          $ref: '#/components/schemas/LockKind'
          description: The call that took it.
        module:
          type: string
          description: The module. Each module has its own names.
        name:
          type: string
          description: The name, or the key of `once`. Control characters are written `\xNN`, and a backslash is doubled.
        node:
          type: string
          description: The name of the holder, or the first eight digits of its id.
        node_id:
          type: string
          description: The id of the holder.
        since_ms:
          type: integer
          format: int64
          description: When the holder asked for the name, in Unix milliseconds by its clock.
          minimum: 0
        state:
          $ref: '#/components/schemas/LockState'
          description: Whether the hold will end by itself.
    LockKind:
      type: string
      description: The call that took a lock. The names of `lock` and the keys of `once` are separate.
      enum:
      - lock
      - once
    LockList:
      type: object
      description: The names that are locked, as one node knows them.
      required:
      - locks
      properties:
        locks:
          type: array
          items:
            $ref: '#/components/schemas/LockFacts'
          description: The holds, oldest first.
    LockState:
      type: string
      description: The state of a hold.
      enum:
      - held
      - attempt
      - holder-down
      - recovering
      - abandoned
    LockTakeover:
      type: object
      description: A takeover of a node's locks.
      required:
      - node
      - time_ms
      properties:
        node:
          type: string
          description: The name of the node that held them, or the first eight digits of its id.
        time_ms:
          type: integer
          format: int64
          description: When they became free, in Unix milliseconds.
          minimum: 0
    LogRecord:
      type: object
      description: One record of the node's log.
      required:
      - seq
      - time_ms
      - level
      - message
      properties:
        level:
          $ref: '#/components/schemas/Level'
          description: The severity.
        message:
          type: string
          description: The message, followed by the other fields as `name=value`.
        module:
          type:
          - string
          - 'null'
          description: The module that the record is about, if any.
        seq:
          type: integer
          format: int64
          description: The sequence number, counted from 1 since the node started.
          minimum: 0
        time_ms:
          type: integer
          format: int64
          description: The time, in Unix milliseconds.
          minimum: 0
    MemberFacts:
      type: object
      description: Another member of the cluster.
      required:
      - id
      - name
      - address
      - state
      - revoked
      properties:
        address:
          type: string
          description: The cluster address, or empty if the member does not listen.
        certificate_days_left:
          type:
          - integer
          - 'null'
          format: int64
          description: Whole days until a connected member's certificate expires, if fewer than 30.
          minimum: 0
        commit:
          type:
          - string
          - 'null'
          description: The first 8 digits of the commit of its numax, or `unknown`, if reported.
        commit_date:
          type:
          - string
          - 'null'
          description: The date of that commit as `YYYY-MM-DD`, if reported.
        id:
          type: string
          description: The node id.
        name:
          type: string
          description: The node name, or empty.
        revoked:
          type: boolean
          description: Whether the certificate authority has revoked the member.
        rtt_us:
          type:
          - integer
          - 'null'
          format: int64
          description: The round-trip time in microseconds, if measured.
          minimum: 0
        state:
          type: string
          description: '`alive`, `suspect`, `dead` or `left`.'
        transport:
          type:
          - string
          - 'null'
          description: '`quic` or `tcp`, if the member is connected to this node.'
        version:
          type:
          - string
          - 'null'
          description: The numax version, if reported. Only a member that is connected to this node reports.
    ModuleFacts:
      type: object
      description: The status of a module.
      required:
      - name
      - kind
      - state
      - since_ms
      - restarts
      - reloads
      - routes
      - instances
      - memory
      - answers
      - commits
      - denials
      - cpu_ns
      - quotas
      properties:
        answers:
          type: array
          items:
            type: integer
            format: int64
            minimum: 0
          description: The number of HTTP responses in each status class, 1xx to 5xx.
        calls:
          type: object
          description: The number of host calls, by interface.
          additionalProperties:
            type: integer
            format: int64
            minimum: 0
          propertyNames:
            type: string
        commits:
          type: integer
          format: int64
          description: The number of committed batches.
          minimum: 0
        cpu_ns:
          type: integer
          format: int64
          description: The CPU time of all calls, in nanoseconds.
          minimum: 0
        cpu_share:
          type: number
          format: double
          description: The CPU use during that sample; 1 is one core.
        denials:
          type: integer
          format: int64
          description: The number of calls that the policy denied.
          minimum: 0
        instances:
          type: integer
          format: int64
          description: The current number of instances.
          minimum: 0
        kind:
          type: array
          items:
            type: string
          description: Any of `command`, `http`, `reactive` and `jobs`. Empty while the module is not loaded.
        live_connections:
          type: integer
          format: int64
          description: The number of open live connections.
          minimum: 0
        memory:
          type: integer
          format: int64
          description: The memory of all instances, in bytes.
          minimum: 0
        name:
          type: string
          description: The module name.
        quotas:
          type: array
          items:
            $ref: '#/components/schemas/QuotaFacts'
          description: The usage of each quota.
        refused:
          type:
          - string
          - 'null'
          description: Why the last reload left the old version running.
        reloads:
          type: integer
          format: int64
          description: The number of times a new version took over.
          minimum: 0
        requests_per_s:
          type: number
          format: double
          description: HTTP responses per second during the last five-second sample.
        restarts:
          type: integer
          format: int64
          description: The number of restarts after a failure.
          minimum: 0
        routes:
          type: array
          items:
            type: string
          description: The HTTP routes.
        sha256:
          type:
          - string
          - 'null'
          description: The SHA-256 of the component, in hexadecimal. Null until the component is loaded.
        since_ms:
          type: integer
          format: int64
          description: When the module entered this state, in Unix milliseconds.
          minimum: 0
        state:
          type: string
          description: '`loading`, `starting`, `running`, `restarting`, `failing` or `stopped`.'
        tables:
          oneOf:
          - $ref: '#/components/schemas/TablesFacts'
            description: The SQL tables. Null if the policy declares none.
          - type: 'null'
        traps:
          type: integer
          format: int64
          description: The number of traps.
          minimum: 0
        trouble:
          type:
          - string
          - 'null'
          description: The most recent failure.
        version:
          type:
          - string
          - 'null'
          description: The id of the upload. Null for a module from `numax.toml` or the command line.
        warning:
          type:
          - string
          - 'null'
          description: 'Only in the response to a reload: edits to the policy or configuration that did not take effect.'
    ModuleForm:
      type: object
      description: A module with its policy. At most 128 MiB in total.
      required:
      - component
      - policy
      properties:
        args:
          type: array
          items:
            type: string
          description: 'Only for a command: its arguments, one per part.'
        component:
          type: string
          format: binary
          description: The WebAssembly component.
        env:
          type: array
          items:
            type: string
          description: Environment variables, one `NAME=VALUE` per part.
        files:
          type: array
          items:
            type: string
            format: binary
          description: Static files, one per part. The part's `filename` is the relative path, such as `css/site.css`.
        name:
          type: string
          description: The module name. Required if the path has none, and otherwise equal to it.
        policy:
          type: string
          description: The policy, in TOML.
        signature:
          type: string
          description: The file that `numax policy sign` wrote.
        stdin:
          type: string
          format: binary
          description: 'Only for a command: its standard input.'
    ModuleReleases:
      type: object
      description: The releases of one module.
      required:
      - module
      - next_number
      - supersedes
      - releases
      properties:
        ignored:
          type: array
          items:
            $ref: '#/components/schemas/ReleaseFacts'
          description: |-
            The latest releases that the node ignores because of their key or their cluster id, with the highest first.
            Any member can write such a record.
        module:
          type: string
          description: The module name.
        next_number:
          type: integer
          format: int64
          description: The number that the next release must have.
          minimum: 0
        progress:
          oneOf:
          - $ref: '#/components/schemas/ReleaseProgress'
            description: How far this node has followed them. Null until it has looked at them.
          - type: 'null'
        releases:
          type: array
          items:
            $ref: '#/components/schemas/ReleaseFacts'
          description: The verified releases, with the current one first.
        running:
          oneOf:
          - $ref: '#/components/schemas/ReleaseRef'
            description: The release of the node's active version, which may be an ignored one.
          - type: 'null'
        supersedes:
          type: array
          items:
            type: string
          description: The ids that the next release names as `supersedes`.
    ModuleVersion:
      type: object
      description: One module on one node.
      properties:
        pending:
          oneOf:
          - $ref: '#/components/schemas/PendingRelease'
            description: A release that the node knows of and does not run.
          - type: 'null'
          default: null
        release:
          type:
          - integer
          - 'null'
          format: int64
          description: The number of the release, if this version came from one.
          default: null
          minimum: 0
        sha256:
          type:
          - string
          - 'null'
          description: The SHA-256 of the component, in hexadecimal. Null until the component is loaded.
          default: null
        state:
          type: string
          description: '`loading`, `starting`, `running`, `restarting`, `failing` or `stopped`. `absent` if the node only knows of a release.'
          default: ''
        traffic:
          $ref: '#/components/schemas/Traffic'
          description: The traffic since this version took over.
          default:
            denials: 0
            errors: 0
            handler_calls: 0
            handler_failures: 0
            responses: 0
            timers: 0
        trouble:
          type:
          - string
          - 'null'
          description: Why the module is failing, or why its last reload left the old version running.
          default: null
        unavailable_calls:
          type: integer
          format: int64
          description: The calls that failed for lack of a lock, a majority, copies or capacity. It includes earlier versions, so only a rise matters.
          default: 0
          minimum: 0
        version:
          type:
          - string
          - 'null'
          description: The id of the upload or release. Null for a module from `numax.toml` or the command line.
          default: null
    NewValue:
      type: object
      description: The new value of a key.
      required:
      - family
      - value
      properties:
        family:
          type: string
          description: '`counters`, `pn-counters`, `registers`, `maps`, `sets`, `lists`, `docs`, `expiring`, `blobs` or `local`.'
          examples:
          - registers
        value:
          description: |-
            An integer for counters, an object of strings for maps, an array of strings for sets and lists, otherwise a string.
            An expiring value or a file is an object, as in an export.
      additionalProperties: false
    NodeFacts:
      type: object
      description: The status of a node.
      required:
      - version
      - commit
      - started_ms
      - state
      - troubles
      - listeners
      - datastore
      - durability
      - copies_wanted
      - voters
      - history
      - log_budget
      properties:
        certificate_end_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: When the cluster certificate expires, in Unix milliseconds.
          minimum: 0
        cluster:
          type:
          - string
          - 'null'
          description: The cluster name, if the node is in a cluster.
        commit:
          type: string
          description: The first 8 digits of the commit that numax was built from, or `unknown`.
        commit_date:
          type:
          - string
          - 'null'
          description: The date of that commit as `YYYY-MM-DD`, if known.
        copies_available:
          type:
          - integer
          - 'null'
          description: Nodes that can store a write now, including this one. Null if only one copy is wanted.
          minimum: 0
        copies_wanted:
          type: integer
          description: The highest `copies` of the node and its modules. `auto` counts as 2 if the cluster has another member.
          minimum: 0
        datastore:
          type: string
          description: The datastore folder.
        disk_free:
          type:
          - integer
          - 'null'
          format: int64
          description: Free bytes on the datastore's disk.
          minimum: 0
        durability:
          type: string
          description: When a commit is acknowledged.
        engine:
          type:
          - string
          - 'null'
          description: The storage engine. Null until the datastore is open.
        history:
          $ref: '#/components/schemas/HistoryFacts'
          description: How far back the node can read its data.
        id:
          type:
          - string
          - 'null'
          description: The node id. Null until the datastore is open.
        last_snapshot_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: When the node's newest snapshot in its own folder or bucket began, in Unix milliseconds.
          minimum: 0
        last_takeover:
          oneOf:
          - $ref: '#/components/schemas/LockTakeover'
            description: The last takeover of locks that this node has run since it started.
          - type: 'null'
        listeners:
          type: object
          description: The `http` and `cluster` addresses.
          additionalProperties:
            type: string
          propertyNames:
            type: string
        log_budget:
          type: integer
          format: int64
          description: Bytes of log kept for peers that are behind.
          minimum: 0
        majority_reachable:
          type:
          - boolean
          - 'null'
          description: Whether this node can reach a majority of the voters. True outside a cluster, and null in a cluster without voters.
        name:
          type:
          - string
          - 'null'
          description: The configured node name.
        started_ms:
          type: integer
          format: int64
          description: The start time, in Unix milliseconds.
          minimum: 0
        state:
          $ref: '#/components/schemas/NodeState'
          description: Whether the node is ready.
        troubles:
          type: array
          items:
            $ref: '#/components/schemas/Trouble'
          description: Problems that need an operator's attention.
        version:
          type: string
          description: The numax version.
        voters:
          type: array
          items:
            $ref: '#/components/schemas/VoterFacts'
          description: The voters of claims, as this node's settings list them.
    NodeState:
      type: string
      description: Whether a node is ready, and if not, why.
      enum:
      - starting
      - catching-up
      - ready
      - read-only
      - unavailable
      - disk-full
      - engine-failing
      - revoked
      - retiring
      - stopping
    NotCompared:
      type: object
      description: A member whose rows are unknown.
      required:
      - name
      - reason
      properties:
        name:
          type: string
          description: The node name.
        reason:
          type: string
          description: Why it was not compared.
    Operation:
      type: object
      description: The change of one value by one batch.
      required:
      - seq
      - time_ms
      - author
      - author_id
      - remote
      - family
      - key
      - change
      properties:
        author:
          type: string
          description: The name of the node that wrote it.
        author_id:
          type: string
          description: The id of that node.
        change:
          type: string
          description: What happened, such as `set apple=3`.
        family:
          type: string
          description: The family of the value.
        key:
          type: string
          description: The escaped key, cut to 200 characters.
        key_end:
          type:
          - string
          - 'null'
          description: The last 40 characters of a key that was cut.
        remote:
          type: boolean
          description: Whether it came from a peer.
        seq:
          type: integer
          format: int64
          description: Grows with each recorded operation.
          minimum: 0
        time_ms:
          type: integer
          format: int64
          description: When the writer committed it, in Unix milliseconds.
          minimum: 0
    OperationPage:
      type: object
      description: The latest operations that match a filter.
      required:
      - operations
      - matched
      - omitted
      - missed
      properties:
        matched:
          type: integer
          format: int64
          description: The number of operations that have matched since the node began to record for this filter.
          minimum: 0
        missed:
          type: integer
          format: int64
          description: The number of batches that passed too quickly to be filtered.
          minimum: 0
        omitted:
          type: integer
          format: int64
          description: How many of those were left out of the sample.
          minimum: 0
        operations:
          type: array
          items:
            $ref: '#/components/schemas/Operation'
          description: Up to 100 operations, newest first. The node samples at most 50 a second.
    Overview:
      type: object
      description: The header of every view.
      required:
      - name
      - severity
      - summary
      - nodes
      - alive
      - ops_per_s
      - problems
      properties:
        alive:
          type: integer
          format: int64
          description: How many of them are alive.
          minimum: 0
        name:
          type: string
          description: The node name.
        nodes:
          type: integer
          format: int64
          description: The number of members, including this node and those that are down.
          minimum: 0
        ops_per_s:
          type: number
          format: double
          description: Local and remote operations per second.
        problems:
          type: array
          items:
            $ref: '#/components/schemas/Trouble'
          description: Problems that need an operator's attention.
        safeguards:
          type: array
          items:
            type: string
          description: The node's copies, last snapshot, certificate expiry and last takeover of locks, in words.
        severity:
          $ref: '#/components/schemas/Severity'
          description: The severity of the summary.
        summary:
          type: string
          description: The most urgent fact, such as `1 value differs`, `shop-3 is dead` or `in sync`.
    PeerAddress:
      type: object
      description: The cluster address of another node.
      required:
      - address
      properties:
        address:
          type: string
          description: '`HOST:PORT` or `NODEID@HOST:PORT`.'
      additionalProperties: false
    PendingRelease:
      type: object
      description: A release that a node has not switched to.
      properties:
        release:
          type: integer
          format: int64
          description: The number of the release.
          default: 0
          minimum: 0
        state:
          type: string
          description: One word for the node's progress, such as `fetching` or `compiling`. `failed` if the node cannot run the release.
          default: ''
        trouble:
          type:
          - string
          - 'null'
          description: What the node lacks, or why it cannot run the release.
          default: null
    Percentiles:
      type: object
      description: Latencies in microseconds, interpolated within buckets that double from 66 µs to 8.6 s.
      required:
      - p50_us
      - p95_us
      - p99_us
      properties:
        p50_us:
          type: integer
          format: int64
          description: The median.
          minimum: 0
        p95_us:
          type: integer
          format: int64
          description: The 95th percentile.
          minimum: 0
        p99_us:
          type: integer
          format: int64
          description: The 99th percentile.
          minimum: 0
    ProblemDetails:
      type: object
      description: Why a request failed.
      required:
      - title
      - status
      - detail
      properties:
        detail:
          type: string
          description: What is wrong, and what to do.
        status:
          type: integer
          format: int32
          description: The HTTP status.
          minimum: 0
        title:
          type: string
          description: The name of the HTTP status.
    QueueFacts:
      type: object
      description: One queue. The numbers of jobs cover the whole cluster.
      required:
      - module
      - queue
      - state
      - paused
      - waiting
      - running
      - failed
      - attempts
      properties:
        attempts:
          $ref: '#/components/schemas/AttemptCounts'
          description: The attempts on this node since it started.
        failed:
          type: integer
          format: int64
          description: Jobs that will not run again unless an operator retries them.
          minimum: 0
        module:
          type: string
          description: The module. Each module has its own queues.
        oldest_due_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: The earliest due time of the waiting jobs, in Unix milliseconds. It can be in the future. Null if none is waiting.
          minimum: 0
        paused:
          type: boolean
          description: Whether an operator has paused it.
        queue:
          type: string
          description: The name of the queue.
        running:
          type: integer
          format: int64
          description: Jobs with an attempt that has started and not ended.
          minimum: 0
        state:
          $ref: '#/components/schemas/QueueState'
          description: Whether its jobs can start.
        waiting:
          type: integer
          format: int64
          description: Jobs that are due, delayed, or between two attempts.
          minimum: 0
    QueueList:
      type: object
      description: The queues that a loaded module declares, and those that have jobs.
      required:
      - paused_after_restore
      - held_without_majority
      - queues
      properties:
        held_without_majority:
          type: boolean
          description: Whether this node starts only newly enqueued jobs because it cannot reach a majority of the voters. False without queues.
        paused_after_restore:
          type: boolean
          description: Whether this node runs no jobs because its datastore was restored. False without queues.
        queues:
          type: array
          items:
            $ref: '#/components/schemas/QueueFacts'
          description: The queues, ordered by module and name.
    QueueState:
      type: string
      description: Whether the jobs of a queue can start.
      enum:
      - active
      - paused
      - dropped
      - not-loaded
    QuotaFacts:
      type: object
      description: The usage of one quota.
      required:
      - name
      - exceeded
      properties:
        exceeded:
          type: integer
          format: int64
          description: The number of times the quota was exceeded.
          minimum: 0
        guaranteed:
          type:
          - integer
          - 'null'
          format: int64
          description: The amount of a shared resource that is reserved for this module.
          minimum: 0
        limit:
          type:
          - integer
          - 'null'
          format: int64
          description: The limit, if there is one.
          minimum: 0
        name:
          type: string
          description: The quota name, which includes the unit.
        used:
          type:
          - integer
          - 'null'
          format: int64
          description: The amount in use, if measured.
          minimum: 0
    RebuildFacts:
      type: object
      description: The progress of a rebuild of a module's tables.
      required:
      - table
      - tables_done
      - rows
      properties:
        rows:
          type: integer
          format: int64
          description: The number of rows that have been written.
          minimum: 0
        table:
          type: string
          description: The table that is being filled.
        tables_done:
          type: integer
          description: The number of declared tables that are complete.
          minimum: 0
    ReleaseFacts:
      type: object
      description: One release.
      required:
      - number
      - id
      - kind
      - created_ms
      - signer
      - variables
      - lost
      - record
      properties:
        created_ms:
          type: integer
          format: int64
          description: When it was signed, in Unix milliseconds.
          minimum: 0
        id:
          type: string
          description: The SHA-256 of the signed statement, in hexadecimal.
        kind:
          type: string
          description: '`release`, `rollback` or `removal`.'
        lost:
          type: boolean
          description: Whether it lost against a release that was signed without knowledge of it.
        number:
          type: integer
          format: int64
          description: Its number. Concurrent releases can have the same number.
          minimum: 0
        record:
          type: string
          description: The signed record.
        restores:
          type:
          - integer
          - 'null'
          format: int64
          description: For a rollback, the number of the release whose files it restores.
          minimum: 0
        sha256:
          type:
          - string
          - 'null'
          description: The SHA-256 of the component. Null for a removal.
        signer:
          type: string
          description: The id of the key that signed it.
        variables:
          type: array
          items:
            type: string
          description: The names of its variables.
    ReleaseForm:
      type: object
      description: A signed record with the files that the node lacks. At most 128 MiB in total.
      required:
      - record
      properties:
        checks:
          type: array
          items:
            type: string
          description: Requests that the version must pass before it takes traffic, one per part.
        files:
          type: array
          items:
            type: string
            format: binary
          description: The contents of files, one per part and in any order.
        record:
          type: string
          description: The signed record.
    ReleaseList:
      type: object
      description: The releases that a node knows, and what a client needs to sign the next one.
      required:
      - cluster
      - trusted_keys
      - modules
      - ignored
      properties:
        cluster:
          type: string
          description: The cluster id that a signature must cover, in hexadecimal.
        ignored:
          type: array
          items:
            type: string
          description: Why each stored record that is not verified has no effect.
        members:
          type: array
          items:
            $ref: '#/components/schemas/KnownMember'
          description: The current and former members that the node has recorded. Empty on a node without a cluster.
        modules:
          type: array
          items:
            $ref: '#/components/schemas/ModuleReleases'
          description: The modules that have a verified or an ignored release, ordered by name.
        trusted_keys:
          type: array
          items:
            type: string
          description: The ids of the keys whose releases the node follows.
    ReleaseProgress:
      type: object
      description: How far one node has followed the releases of one module.
      required:
      - wanted
      - is_removal
      - is_done
      - lost
      properties:
        failure:
          type:
          - string
          - 'null'
          description: Why the last attempt failed. Null if the node is done, or is in its first attempt.
        is_done:
          type: boolean
          description: Whether the node has switched to the current release, or has removed the module.
        is_removal:
          type: boolean
          description: Whether that release removes the module.
        lost:
          type: array
          items:
            $ref: '#/components/schemas/ReleaseRef'
          description: The releases that lost against the current one.
        running:
          oneOf:
          - $ref: '#/components/schemas/ReleaseRef'
            description: The release of the node's active version. Null if it has none, or one from another source.
          - type: 'null'
        wanted:
          $ref: '#/components/schemas/ReleaseRef'
          description: The current release.
    ReleaseRef:
      type: object
      description: Identifies a release.
      required:
      - number
      - id
      properties:
        id:
          type: string
          description: Its id, in hexadecimal.
        number:
          type: integer
          format: int64
          description: Its number.
          minimum: 0
    Released:
      type: object
      description: What a release removed.
      required:
      - claim
      - attempts
      properties:
        attempts:
          type: integer
          format: int64
          description: The number of unmarked attempts that it removed.
          minimum: 0
        claim:
          type: boolean
          description: Whether it removed a won claim.
    RetireOutcome:
      type: string
      description: How a node was retired.
      enum:
      - handed-over
      - lost
      - already-retired
    RetireRequest:
      type: object
      description: A request to retire a node.
      required:
      - signed
      - timeout_ms
      properties:
        ignore_voters:
          type: boolean
          description: Retires a running voter even if claims then lack a majority.
        signed:
          type: string
          description: The retirement that the certificate authority has signed, in the format of `revoked.txt`.
        timeout_ms:
          type: integer
          format: int64
          description: How long a running node waits for a peer to store its writes, in milliseconds.
          minimum: 0
      additionalProperties: false
    RetiredNode:
      type: object
      description: A node that is retired.
      required:
      - id
      - name
      - outcome
      properties:
        id:
          type: string
          description: The node id.
        name:
          type: string
          description: The node name, or empty.
        outcome:
          $ref: '#/components/schemas/RetireOutcome'
          description: What became of its writes.
        vote_warning:
          type:
          - string
          - 'null'
          description: What its removal means for claims, and what to do. Null if they do not depend on it.
    RowSummary:
      type: object
      description: 'One part of a value: a field, an element, or one writer''s share of a counter.'
      required:
      - row
      - content
      - author
      properties:
        author:
          type: string
          description: The name of the node that wrote it.
        changed_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: When it was written, in Unix milliseconds, if known.
          minimum: 0
        content:
          type: string
          description: The content, cut to 200 characters.
        row:
          type: string
          description: The row, as `numax inspect` names it.
    Sample:
      type: object
      description: What a node did during five seconds.
      required:
      - time_ms
      - local_ops_per_s
      - remote_ops_per_s
      - requests_per_s
      - errors_per_s
      properties:
        commit:
          oneOf:
          - $ref: '#/components/schemas/Percentiles'
            description: The time until a local batch is in the log. Null if there was none.
          - type: 'null'
        errors_per_s:
          type: number
          format: double
          description: HTTP responses with a 5xx status, per second.
        http:
          oneOf:
          - $ref: '#/components/schemas/Percentiles'
            description: The time until the headers of an HTTP response.
          - type: 'null'
        local_ops_per_s:
          type: number
          format: double
          description: Operations written on this node, per second.
        remote_ops_per_s:
          type: number
          format: double
          description: Operations applied from peers, per second.
        replication:
          oneOf:
          - $ref: '#/components/schemas/Percentiles'
            description: The time from a commit on another node until it is applied here, by the two nodes' clocks.
          - type: 'null'
        requests_per_s:
          type: number
          format: double
          description: HTTP responses per second.
        time_ms:
          type: integer
          format: int64
          description: The end of the interval, in Unix milliseconds.
          minimum: 0
    SettingFacts:
      type: object
      description: A setting and its value.
      required:
      - section
      - name
      - value
      - source
      - hides
      - live
      properties:
        hides:
          type: object
          description: Overridden values, by source.
          additionalProperties: {}
          propertyNames:
            type: string
        live:
          type: boolean
          description: Whether a change in the file takes effect without a restart.
        name:
          type: string
          description: The key in that section.
        section:
          type: string
          description: The section in `numax.toml`.
        source:
          type: string
          description: The flag, variable or line that set the value, or `default`.
        value:
          description: A string, a number, a boolean or a list of strings.
    Severity:
      type: string
      description: How much attention something needs, most urgent first.
      enum:
      - error
      - warning
      - ok
    Side:
      type: object
      description: What one node holds in a row that differs.
      required:
      - id
      - name
      - content
      - damaged
      properties:
        batch:
          type:
          - string
          - 'null'
          description: The batch that wrote the content.
        content:
          type: string
          description: The start of the row's content, or `(no row)`.
        damaged:
          type: boolean
          description: Whether the node's rows fail their checksum.
        id:
          type: string
          description: The node id.
        name:
          type: string
          description: The node name.
    SnapshotFacts:
      type: object
      description: A snapshot of a datastore.
      required:
      - id
      - path
      - created_ms
      - node
      - engine
      - rows
      - bytes
      - row_bytes
      - program
      properties:
        bytes:
          type: integer
          format: int64
          description: The size of the files, in bytes.
          minimum: 0
        cluster:
          type:
          - string
          - 'null'
          description: The id of that node's cluster, if known.
        created_ms:
          type: integer
          format: int64
          description: When the snapshot was started, in Unix milliseconds.
          minimum: 0
        engine:
          type: string
          description: The storage engine of the files.
        id:
          type: string
          description: The snapshot id.
        node:
          type: string
          description: The id of the node that made it.
        path:
          type: string
          description: The snapshot's folder or URL.
        program:
          type: string
          description: The program and version that wrote it.
        row_bytes:
          type: integer
          format: int64
          description: The size of the keys and values, in bytes.
          minimum: 0
        rows:
          type: integer
          format: int64
          description: The number of rows.
          minimum: 0
    SqlResult:
      type: object
      description: The result of a query. A query plan has the column `plan`, with one indented step in each row.
      required:
      - columns
      - rows
      - elapsed_us
      properties:
        columns:
          type: array
          items:
            type: string
          description: The names of the columns.
        elapsed_us:
          type: integer
          format: int64
          description: The time that the node took, in microseconds.
          minimum: 0
        rows:
          type: array
          items:
            type: array
            items: {}
          description: |-
            One array for each row. A cell is a string, a number or null. Bytes are `{"blob": "HEX"}`, and an infinite number is
            `{"real": "Inf"}` or `{"real": "-Inf"}`.
    SummaryPage:
      type: object
      description: Up to 50 values, ordered by family and then by key.
      required:
      - values
      properties:
        next:
          type:
          - string
          - 'null'
          description: The cursor of the next page. Null on the last page.
        values:
          type: array
          items:
            $ref: '#/components/schemas/ValueSummary'
          description: The values.
    TablesFacts:
      type: object
      description: The state of a module's SQL tables on one node.
      required:
      - columns
      - lag_ms
      - misfits
      - rebuilds
      - bytes
      properties:
        bytes:
          type: integer
          format: int64
          description: The size of the database, in bytes.
          minimum: 0
        columns:
          type: object
          description: The column names of each table.
          additionalProperties:
            type: array
            items:
              type: string
          propertyNames:
            type: string
        failure:
          type:
          - string
          - 'null'
          description: Why the tables cannot be updated.
        lag_ms:
          type: integer
          format: int64
          description: How far the tables are behind the node's values, in milliseconds.
          minimum: 0
        misfits:
          type: integer
          format: int64
          description: The number of values that do not fit their column's type.
          minimum: 0
        rebuild:
          oneOf:
          - $ref: '#/components/schemas/RebuildFacts'
            description: The rebuild that is in progress.
          - type: 'null'
        rebuilds:
          type: integer
          format: int64
          description: The number of rebuilds since the tables were opened.
          minimum: 0
        set_aside:
          type: integer
          format: int64
          description: The number of rows of its database that no statement sees, because they break a rule of the schema.
          minimum: 0
    TelemetryReport:
      type: object
      description: Everything that a node sends if telemetry is enabled.
      required:
      - version
      - os
      - arch
      - mean_peers
      - families
      properties:
        arch:
          type: string
          description: The CPU architecture, such as `x86_64`.
        families:
          type: array
          items:
            type: string
          description: The families in which a value has changed since the node started.
        mean_peers:
          type: number
          format: double
          description: The mean number of connected peers since the node started.
        os:
          type: string
          description: The operating system, such as `linux`.
        version:
          type: string
          description: The numax version.
    Traffic:
      type: object
      description: What one version of a module has done on a node since it took traffic.
      properties:
        denials:
          type: integer
          format: int64
          description: The number of calls that the policy denied.
          default: 0
          minimum: 0
        errors:
          type: integer
          format: int64
          description: The number of those with a 5xx status.
          default: 0
          minimum: 0
        handler_calls:
          type: integer
          format: int64
          description: The number of calls of its timers and event handlers, and of attempts of its jobs.
          default: 0
          minimum: 0
        handler_failures:
          type: integer
          format: int64
          description: The number of those that returned an error or trapped.
          default: 0
          minimum: 0
        responses:
          type: integer
          format: int64
          description: The number of HTTP responses.
          default: 0
          minimum: 0
        timers:
          type: integer
          format: int64
          description: The number of timers that it has registered.
          default: 0
          minimum: 0
    TransferProgress:
      type: object
      description: How much a node has received of the files of a release.
      required:
      - release
      - received_bytes
      - total_bytes
      properties:
        received_bytes:
          type: integer
          format: int64
          description: The bytes that the node has.
          minimum: 0
        release:
          type: string
          description: The id of the release.
        total_bytes:
          type: integer
          format: int64
          description: The bytes that are sent to each node.
          minimum: 0
    Trouble:
      type: object
      description: A problem that needs an operator's attention.
      required:
      - what
      - next
      properties:
        next:
          type: string
          description: What to do about it.
        what:
          type: string
          description: What is wrong.
    UndoEntry:
      type: object
      description: A register, a map field, an element of a set or list, a counter, a document, a claim or a file.
      required:
      - family
      - key
      - outcome
      properties:
        current:
          type:
          - string
          - 'null'
          description: The value before the undo, shortened. Null if the entry is absent.
        earlier:
          type:
          - string
          - 'null'
          description: The value without the period's changes, shortened. Null if the entry is absent.
        entry:
          type:
          - string
          - 'null'
          description: The field, the element or the list id, shortened. Null if the entry is the whole value.
        family:
          type: string
          description: The key's family.
        key:
          type: string
          description: The key.
        outcome:
          $ref: '#/components/schemas/UndoOutcome'
          description: What the undo does with it.
        reason:
          type:
          - string
          - 'null'
          description: Why the outcome is `not_restored`.
    UndoEvent:
      oneOf:
      - type: object
        description: The first event. Use these times to repeat the request.
        required:
        - from
        - to
        - event
        properties:
          event:
            type: string
            enum:
            - started
          from:
            type: string
            description: The first moment of the period, in RFC 3339.
          to:
            type: string
            description: The last moment of the period.
      - type: object
        description: What the node is doing. It is sent at most once a second.
        required:
        - activity
        - event
        properties:
          activity:
            type: string
            description: A phrase for people.
          event:
            type: string
            enum:
            - progress
      - type: object
        description: A warning about the times or the history.
        required:
        - text
        - event
        properties:
          event:
            type: string
            enum:
            - note
          text:
            type: string
            description: The warning.
      - type: object
        description: A node whose latest writes the undo has not seen.
        required:
        - node
        - reason
        - event
        properties:
          event:
            type: string
            enum:
            - unreachable
          node:
            type: string
            description: Its name.
          reason:
            type: string
            description: Why the node could not catch up with it.
      - allOf:
        - $ref: '#/components/schemas/UndoEntry'
          description: An entry that changed in the period.
        - type: object
          required:
          - event
          properties:
            event:
              type: string
              enum:
              - entry
        description: An entry that changed in the period.
      - allOf:
        - $ref: '#/components/schemas/UndoSummary'
          description: The last event after a success.
        - type: object
          required:
          - event
          properties:
            event:
              type: string
              enum:
              - finished
        description: The last event after a success.
      - type: object
        description: The last event after a failure. Entries that were restored stay restored, and the request can be repeated.
        required:
        - status
        - detail
        - event
        properties:
          detail:
            type: string
            description: What is wrong, and what to do.
          event:
            type: string
            enum:
            - failed
          status:
            type: integer
            format: int32
            description: The HTTP status of the error.
            minimum: 0
      description: One line of the response.
    UndoOutcome:
      type: string
      description: What an undo does with an entry. A preview reports what it would do.
      enum:
      - restored
      - already_restored
      - changed_again
      - not_restored
    UndoRequest:
      type: object
      description: What to take back.
      required:
      - from
      properties:
        from:
          type: string
          description: 'The first moment of the period: RFC 3339, or a form such as `10m ago`. A time without a zone is refused.'
        ignore_unreachable:
          type: boolean
          description: Takes counters back even if a node cannot be reached. They count twice if that node has run the same undo.
        prefix:
          type:
          - string
          - 'null'
          description: Only keys that start with this. It must not be empty. It is required unless `prefixes` is given.
        prefixes:
          type: array
          items:
            type: string
          description: Further prefixes. A key that several of them cover counts once.
        to:
          type:
          - string
          - 'null'
          description: The last moment of the period. The default is now.
        write:
          type: boolean
          description: Writes the changes. Without it, the response is a preview.
      additionalProperties: false
    UndoSummary:
      type: object
      description: The number of entries with each outcome.
      required:
      - restored
      - already_restored
      - changed_again
      - not_restored
      properties:
        already_restored:
          type: integer
          format: int64
          description: Entries that needed no write.
          minimum: 0
        changed_again:
          type: integer
          format: int64
          description: Entries that were changed again after the period.
          minimum: 0
        not_restored:
          type: integer
          format: int64
          description: Entries whose change cannot be taken back.
          minimum: 0
        restored:
          type: integer
          format: int64
          description: Entries that got their earlier value, or would get it.
          minimum: 0
        written_from:
          type:
          - string
          - 'null'
          description: When the undo began to write, in RFC 3339. Null if it wrote nothing.
        written_to:
          type:
          - string
          - 'null'
          description: When it had written everything. Undoing this period takes the undo back.
    Uploaded:
      type: object
      description: The result of an upload.
      required:
      - name
      - sha256
      - gained
      - lost
      - changed
      properties:
        changed:
          type: array
          items:
            type: string
          description: Changed quotas and settings, and the names of changed environment variables.
        gained:
          type: array
          items:
            type: string
          description: Grants that the new policy adds.
        lost:
          type: array
          items:
            type: string
          description: Grants that the new policy removes.
        module:
          oneOf:
          - $ref: '#/components/schemas/ModuleFacts'
            description: The module's status after the switch. Null for a dry run or a staged upload.
          - type: 'null'
        name:
          type: string
          description: The module name.
        previous:
          type:
          - string
          - 'null'
          description: The version that was active before the upload. Null for a new module.
        sha256:
          type: string
          description: The SHA-256 of the component, in hexadecimal.
        version:
          type:
          - string
          - 'null'
          description: The id of this upload. Null for a dry run.
    ValueDetail:
      type: object
      description: A value with its first rows.
      required:
      - summary
      - rows
      - more
      properties:
        more:
          type: boolean
          description: Whether the value has more rows.
        rows:
          type: array
          items:
            $ref: '#/components/schemas/RowSummary'
          description: Up to 50 rows.
        summary:
          $ref: '#/components/schemas/ValueSummary'
          description: The value.
    ValueSummary:
      type: object
      description: A value and its last change.
      required:
      - family
      - key
      - preview
      - author
      - author_id
      properties:
        author:
          type: string
          description: The name of the node that made the last change.
        author_id:
          type: string
          description: The id of that node.
        changed_ms:
          type:
          - integer
          - 'null'
          format: int64
          description: The time of the last change, in Unix milliseconds. Null if it was not found in the rows or the log.
          minimum: 0
        family:
          type: string
          description: The family of the value.
        key:
          type: string
          description: The escaped key.
        preview:
          type: string
          description: The value as `numax get` prints it, cut to 200 characters.
    VoterFacts:
      type: object
      description: A node that votes on claims.
      required:
      - name
      - state
      properties:
        name:
          type: string
          description: The node name.
        state:
          type: string
          description: '`voting`, `catching-up`, `failing`, `other-list`, `replaced` or `unreachable`. Only `voting` counts towards a majority.'
  responses:
    Problem:
      description: The request failed. The `detail` field says why and what to do.
      content:
        application/problem+json:
          schema:
            $ref: '#/components/schemas/ProblemDetails'
  securitySchemes:
    token:
      type: http
      scheme: bearer
security:
- token: []
