/**
 * Sends one HTTPS request, for services that the process calls rarely. Hazards: an endless
 * response, and a kept-alive connection that is dead. Responses are therefore limited in size, and
 * each request opens its own connection.
 * @module
 */
import { request as requestHttp } from "node:http";
import { type Agent, request as requestHttps } from "node:https";
import { abortable } from "../../base/timeout.ts";
import { type AgentOptions, httpsAgent } from "./agents.ts";

interface HttpRequest {
  readonly method: "GET" | "POST" | "PUT";
  /** `https:` or `http:`. */
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: string;
  /** Proxy and certificates for `https:`. An `http:` request is always sent directly. */
  readonly connection: AgentOptions;
  readonly signal: AbortSignal;
  /** Maximum size of the response. A longer one is an error. */
  readonly bytesMax: number;
}

export interface HttpResponse {
  readonly status: number;
  /** Header names are in lower case. */
  readonly headers: Readonly<Record<string, string | undefined>>;
  readonly body: Buffer;
}

/** @throws Node's errors, with `code`; ProxyError; the signal's abort reason. */
export type HttpClient = (request: HttpRequest) => Promise<HttpResponse>;

/** The Node.js implementation of HttpClient. Redirects are returned rather than followed. */
export const systemHttp: HttpClient = async (request) => {
  const agent = request.url.protocol === "https:" && httpsAgent(request.connection);
  try {
    return await abortable(exchange(request, agent), request.signal);
  } finally {
    if (agent !== false) agent.destroy();
  }
};

function exchange(request: HttpRequest, agent: Agent | false): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const { method, url, headers, body = "", signal, bytesMax } = request;
    const send = url.protocol === "https:" ? requestHttps : requestHttp;
    const options = { method, headers: { ...headers }, signal, agent };
    if (body !== "") options.headers["content-length"] = String(Buffer.byteLength(body));
    const outgoing = send(url, options, (incoming) => {
      const parts: Buffer[] = [];
      let bytes = 0;
      incoming.on("data", (part: Buffer) => {
        bytes += part.length;
        if (bytes > bytesMax) incoming.destroy(new Error(`the response exceeds ${bytesMax} bytes`));
        else parts.push(part);
      });
      incoming.on("error", reject);
      incoming.on("end", () => {
        const names = Object.entries(incoming.headers);
        const flat = names.map(([name, value]) => [name, value?.toString()] as const);
        resolve({
          status: incoming.statusCode ?? 0,
          headers: Object.fromEntries(flat),
          body: Buffer.concat(parts),
        });
      });
    });
    outgoing.on("error", reject);
    outgoing.end(body);
  });
}
