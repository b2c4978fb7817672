/**
 * Error codes for the data service, with which the console reads and changes data.
 * @module
 */
import type { ErrorRow } from "./row.ts";

export const dataErrors = {
  DATA_FORBIDDEN: {
    retryable: false,
    what: "the user's ACL rules do not permit this operation",
    kept: "the denied operation changed nothing and returned nothing",
    todo: "log in as another user, or change the user with ACL SETUSER in each group",
  },
  DATA_UNCONFIRMED: {
    retryable: false,
    what: "a command that deletes something was not confirmed",
    kept: "nothing was changed",
    todo: "repeat the call with `confirmed`",
  },
  DATA_CHANGED: {
    retryable: false,
    what: "another client has changed the data since it was read",
    kept: "this call changed nothing",
    todo: "read the data again, then repeat the change",
  },
  DATA_UNAVAILABLE: {
    retryable: true,
    what: "the node that holds the data did not respond in time",
    kept: "nothing was changed there",
    todo: "check the nodes with `strongroom cluster status`, then try again",
  },
  DATA_OUTCOME_UNKNOWN: {
    retryable: false,
    what: "a write may or may not have been applied, because its node failed or took too long",
    kept: "all acknowledged writes are durable, and the change happens at most once",
    todo: "check whether the write was applied before you repeat it",
  },
  USER_REFUSED: {
    retryable: false,
    what: "the change of the user was rejected",
    kept: "the user is unchanged",
    todo: "correct the name or the rules, which docs/operations/users.md describes",
  },
  USER_CHANGE_PARTIAL: {
    retryable: false,
    what: "the change of the user has not reached all groups",
    kept: "it is durable in the groups that it has reached",
    todo: "repeat the change, or run `strongroom cluster sync-users --from GROUP`",
  },
} as const satisfies Record<string, ErrorRow>;
