/**
 * Turns a failed call's error into a message for the user.
 * @module
 */
import { Code, ConnectError } from "@connectrpc/connect";
import { RefusalSchema } from "../../src/proto/strongroom/admin/v1/admin_pb.ts";

export interface Problem {
  /**
   * `refused` means that the login does not permit the call. `unreachable` means that the node did
   * not respond.
   */
  readonly kind: "refused" | "unreachable" | "failed";
  /** The code from docs/errors.md, or empty if the node did not send one. */
  readonly code: string;
  readonly what: string;
  /** Tells the user what is safe and what to do next. */
  readonly todo: string;
}

/** Receives a `doubt` event when the node refuses a call, because the session may have ended. */
export const sessionEvents = new EventTarget();

/** Capitalizes the text and ends it with a full stop. */
export const sentence = (text: string): string =>
  text.replace(/^(?!etcd)./, (first) => first.toUpperCase()).replace(/[^.]$/, "$&.");

export function problemOf(thrown: unknown): Problem {
  const error = ConnectError.from(thrown);
  const isRefused = error.code === Code.Unauthenticated || error.code === Code.PermissionDenied;
  const kind = isRefused ? "refused" : "failed";
  if (isRefused) sessionEvents.dispatchEvent(new Event("doubt"));
  const [refusal] = error.findDetails(RefusalSchema);
  // This error's own text is meant for Redis clients, which can try another node.
  if (refusal?.code === "NODE_NOT_LEADER") {
    const todo =
      "Nothing was changed. Try again shortly, or look for the cause on the Cluster page.";
    return { kind, code: refusal.code, what: "The node cannot reach a leader.", todo };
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
    what: "The node is not responding.",
    todo: "Check that it is running. A change that was in progress may have been applied.",
  };
}
