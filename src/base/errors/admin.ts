/**
 * Error codes for the admin service: authentication, preconditions of key changes, and timeouts.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const adminErrors = {
  ADMIN_NOT_RUNNING: {
    retryable: true,
    what: "no running node was found for the data directory",
    kept: "nothing was changed",
    todo:
      "start the node, or pass the --data-dir and --state-dir of the running node; run the " +
      "command as the same user",
  },
  ADMIN_UNAUTHENTICATED: {
    retryable: false,
    what: "the admin token is missing or wrong",
    kept: "nothing was changed",
    todo: "run the command as the user who runs the node, with its data directory",
  },
  ADMIN_READ_ONLY: {
    retryable: false,
    what: "the read token does not permit this method",
    kept: "nothing was changed",
    todo: "use the admin token (admin.token beside read.token) or a client certificate",
  },
  ADMIN_HOST_REFUSED: {
    retryable: false,
    what: "the request's Host header does not match this server",
    kept: "nothing was changed or returned",
    todo:
      "use an IP address, localhost, the name in --admin-bind or one in --admin-tls-cert; behind " +
      "a proxy, set --admin-url and pass on the Host header",
  },
  ADMIN_ORIGIN_REFUSED: {
    retryable: false,
    what: "the request came from a web page that this port did not serve",
    kept: "nothing was changed or returned",
    todo: "open the console at the admin port's address; behind a proxy, set --admin-url",
  },
  ADMIN_NOT_PERMITTED: {
    retryable: false,
    what: "this login does not permit the call",
    kept: "nothing was changed or returned",
    todo: "log in as another ACL user, or as an operator with `strongroom console`",
  },
  CONSOLE_TOKEN_INVALID: {
    retryable: false,
    what: "the console login link has already been used or has expired",
    kept: "this request did not create a session",
    todo: "get a new link with `strongroom console`; the audit log records every login",
  },
  CONSOLE_LOGIN_REFUSED: {
    retryable: false,
    what: "the user name or password is wrong, or the user is disabled or has no password",
    kept: "no session was created",
    todo: "try again, or log in as an operator with `strongroom console`",
  },
  CONSOLE_LOGIN_LIMIT: {
    retryable: true,
    what: "there have been too many failed logins",
    kept: "the password was not checked",
    todo: "wait a minute, or log in as an operator with `strongroom console`",
  },
  CONSOLE_NOT_BUILT: {
    retryable: false,
    what: "the web console's files are missing",
    kept: "the node and the command line work without them",
    todo: "reinstall the package; in a source checkout, run `npm run build` and restart the node",
  },
  ADMIN_REQUEST_INVALID: {
    retryable: false,
    what: "the admin request is not valid",
    kept: "nothing was changed",
    todo: "use the same version of the command-line tool as the node",
  },
  ADMIN_REQUEST_ID_REUSED: {
    retryable: false,
    what: "the request id was already used for another request",
    kept: "this request changed nothing",
    todo: "use a new random request id for each change; repeat an id only to retry the same change",
  },
  ADMIN_INTERNAL: {
    retryable: false,
    what: "the node failed unexpectedly",
    kept: "all acknowledged writes are durable",
    todo: "read the node's log",
  },
  ADMIN_BUSY: {
    retryable: true,
    what: "too many requests of this kind are running",
    kept: "nothing was changed",
    todo: "wait for one of them to finish, then try again",
  },
  ADMIN_OUTCOME_UNKNOWN: {
    retryable: true,
    what: "the request timed out, and the change may still complete",
    kept: "all acknowledged writes are durable, and the change happens at most once",
    todo: "repeat the command with the same request id to find out the result",
  },
  ADMIN_STREAM_BROKEN: {
    retryable: true,
    what: "the connection to the node broke before the response was complete",
    kept: "the request only read data and changed nothing",
    todo: "check that the node is running, then try again",
  },
  ADMIN_TOKEN_UNSAFE: {
    retryable: false,
    what: "other users can read or replace the admin token",
    kept: "the node did not start, and no data was changed",
    todo:
      "delete the token file, find out who could read it, and start again: the node creates a " +
      "new token",
  },
  ADMIN_TLS_REQUIRED: {
    retryable: false,
    what: "the admin port requires TLS unless it is bound to a loopback address",
    kept: "nothing was opened or written",
    todo: "set --admin-tls-cert and --admin-tls-key, or bind the port to 127.0.0.1",
  },
  ADMIN_TLS_INVALID: {
    retryable: false,
    what: "the TLS certificate, key or CA of the admin port cannot be used",
    kept: "nothing was changed",
    todo: "check the files given in --admin-tls-cert, --admin-tls-key and --admin-tls-ca",
  },
  ADMIN_GATE_ENCRYPTION_OFF: {
    retryable: false,
    what: "the database is not encrypted and has no keys",
    kept: "nothing was changed",
    todo: "create the first keys: `strongroom encryption bootstrap`",
  },
  ADMIN_GATE_KEK_MISSING: {
    retryable: false,
    what: "no KEK is configured, so the node could not open its keys after a restart",
    kept: "nothing was changed",
    todo: "start the node with --kek",
  },
  ADMIN_GATE_SIDECAR_UNUSABLE: {
    retryable: true,
    what: "the keyring file's directory is not writable, so a key change could not be saved",
    kept: "nothing was changed",
    todo: "free disk space and correct the permissions of <data>/encryption, then try again",
  },
} as const satisfies Record<string, ErrorRow>;
