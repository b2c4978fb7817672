/**
 * A request to the SQS port and its reply, without sockets. Another node may forward them.
 * @module
 */

export interface SqsRequest {
  readonly method: string;
  /** Path and query, as the client sent them. */
  readonly url: string;
  /** Keyed by lower-case name. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Buffer;
  /** The address of the client, for the audit log. */
  readonly from: string;
  readonly port: number;
  /** `SCHEME://HOST` of queue URLs. Like the next two, it comes from the node that was called. */
  readonly origin: string;
  readonly region: string;
  readonly account: string;
  /** True if the client used TLS, to that node or to its proxy. */
  readonly isSecure: boolean;
  /** True if that node lets this client in without an access key. */
  readonly isOpen: boolean;
}

/** One attempt to have a request answered by the leader. */
export interface SqsAttempt extends SqsRequest {
  /** The time that earlier attempts have taken from a long poll. */
  readonly waitedMs: number;
}

export interface SqsReply {
  readonly status: number;
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string | Buffer;
}

/** The lifetime of a request, which ends when the client has the reply or disconnects. */
export class Exchange {
  isClosed = false;
  private readonly listeners: (() => void)[] = [];

  /** Calls `run` when the exchange ends, or immediately if it has already ended. */
  onClose(run: () => void): void {
    if (this.isClosed) run();
    else this.listeners.push(run);
  }

  readonly close = (): void => {
    this.isClosed = true;
    for (const run of this.listeners.splice(0)) run();
  };
}

export function splitUrl(url: string): { readonly path: string; readonly query: string } {
  const mark = url.indexOf("?");
  return mark < 0
    ? { path: url, query: "" }
    : { path: url.slice(0, mark), query: url.slice(mark + 1) };
}
