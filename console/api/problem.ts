/**
 * Turns the error of a call into sentences for the user.
 * @module
 */
import { Code, ConnectError } from "@connectrpc/connect";
import { RefusalSchema } from "../../src/proto/strongroom/admin/v1/admin_pb.ts";

export interface Problem {
  /** `refused`: the login does not permit the call. `unreachable`: the node did not answer. */
  readonly kind: "refused" | "unreachable" | "failed";
  /** From docs/errors.md; empty if the node sent none. */
  readonly code: string;
  readonly what: string;
  /** The facts that are safe, and the remedy. */
  readonly todo: string;
}

/** Receives the event `doubt` when the node refuses a call, because the session may have ended. */
export const sessionEvents = new EventTarget();

/** The text with a capital letter and a full stop. */
export const sentence = (text: string): string =>
  text.replace(/^(?!etcd)./, (first) => first.toUpperCase()).replace(/[^.]$/, "$&.");

export function problemOf(thrown: unknown): Problem {
  const error = ConnectError.from(thrown);
  const isRefused = error.code === Code.Unauthenticated || error.code === Code.PermissionDenied;
  const kind = isRefused ? "refused" : "failed";
  if (isRefused) sessionEvents.dispatchEvent(new Event("doubt"));
  const [refusal] = error.findDetails(RefusalSchema);
  // The text of this error is for clients of Redis, which can ask another node.
  if (refusal?.code === "NODE_NOT_LEADER") {
    const todo = "Nothing was changed. Try again soon, or look for the cause on the page Cluster.";
    return { kind, code: refusal.code, what: "The node reaches no leader.", todo };
  }
  if (refusal !== undefined) {
    const { code, what, detail, kept, todo } = refusal;
    const fact = sentence(detail === "" ? what : `${what} (${detail})`);
    return { kind, code, what: fact, todo: `${sentence(kept)} ${sentence(todo)}` };
  }
  // `fetch` throws a TypeError if the connection fails.
  const isLost = error.cause instanceof TypeError && /fetch|network|load/i.test(error.rawMessage);
  if (!isLost && ![Code.Unavailable, Code.DeadlineExceeded].includes(error.code))
    return { kind, code: "", what: sentence(error.rawMessage), todo: "" };
  return {
    kind: "unreachable",
    code: "",
    what: "The node does not answer.",
    todo: "Check that it runs. A change that was in progress may have happened.",
  };
}
