/**
 * Sends requests to Vault or OpenBao, with token and namespace, follows redirects of a standby
 * node, and parses responses. The token is only sent over TLS or within this machine, and a
 * redirect cannot change that. HTTP API of Vault 1.13 and later, and of OpenBao 2.
 * @module
 */
import { StrongroomError } from "../../../base/errors.ts";
import type { HttpClient, HttpResponse } from "../../../platform/net/http.ts";
import { type Environment, readVariable } from "../../../platform/process/variables.ts";
import type { KekDeps } from "../deps.ts";
import { statusFailure } from "../failures.ts";
import type { Attempt } from "../retry.ts";
import { connectionOf } from "./connection.ts";
import { type VaultSpec, variableNames } from "./spec.ts";

/** The description of a key lists all of its versions, with about 20 bytes for each. */
const answerBytesMax = 16 * 2 ** 20;
const redirectsMax = 2;

/** An error response. */
export class VaultRefusal extends Error {
  readonly status: number;
  /** False for the response of a proxy or an ingress, which says nothing about keys or logins. */
  readonly isOfService: boolean;
  /** The service's error messages, concatenated. */
  readonly words: string;
  readonly retryAfter: string | undefined;

  constructor(response: HttpResponse) {
    super(`status ${response.status}`);
    this.status = response.status;
    const words = wordsOf(response.body);
    this.isOfService = words !== null;
    this.words = words ?? "";
    this.retryAfter = response.headers["retry-after"];
  }
}

/** `{"errors": ["…"]}`. Returns null for any other body. */
function wordsOf(body: Buffer): string | null {
  try {
    const { errors } = JSON.parse(body.toString("utf8")) as { errors?: unknown };
    return Array.isArray(errors)
      ? errors.filter((one) => typeof one === "string").join("; ")
      : null;
  } catch {
    return null;
  }
}

export type VaultObject = Readonly<Record<string, unknown>>;

export class VaultClient {
  readonly #spec: VaultSpec;
  readonly #http: HttpClient;
  readonly #namespace: string | null;
  readonly #environment: Environment;
  readonly #volumes: KekDeps["volumes"];

  constructor(spec: VaultSpec, { http, environment, volumes }: KekDeps) {
    this.#spec = spec;
    this.#http = http;
    this.#environment = environment;
    this.#volumes = volumes;
    this.#namespace =
      spec.namespace ?? readVariable(environment, variableNames(spec.provider, "NAMESPACE"));
  }

  /**
   * Sends one request.
   * @param token - Null for a login.
   * @returns the response object.
   * @throws VaultRefusal; KEK_REFUSED for an invalid response; Node's errors.
   */
  async ask(
    method: "GET" | "POST",
    path: string,
    token: string | null,
    body: VaultObject | null,
    attempt: Attempt,
  ): Promise<VaultObject> {
    let url = new URL(`/v1/${path}`, this.#spec.origin);
    for (let redirects = 0; ; redirects++) {
      const response = await this.#send(method, url, token, body, attempt);
      const { status } = response;
      if ((status === 307 || status === 308) && redirects < redirectsMax)
        url = this.#redirected(url, response.headers.location);
      else return this.#answer(response);
    }
  }

  async #send(
    method: "GET" | "POST",
    url: URL,
    token: string | null,
    body: VaultObject | null,
    { signal }: Attempt,
  ): Promise<HttpResponse> {
    const headers: Record<string, string> = { "x-vault-request": "true" };
    if (token !== null) headers["x-vault-token"] = token;
    if (this.#namespace !== null) headers["x-vault-namespace"] = this.#namespace;
    if (body !== null) headers["content-type"] = "application/json";
    return this.#http({
      method,
      url,
      headers,
      signal,
      bytesMax: answerBytesMax,
      ...(body === null ? {} : { body: JSON.stringify(body) }),
      connection: await connectionOf(this.#spec, this.#environment, this.#volumes),
    });
  }

  #redirected(from: URL, location: string | undefined): URL {
    const base = from.href;
    const to =
      location !== undefined && URL.canParse(location, base) ? new URL(location, base) : null;
    // Follow redirects to any TLS server with a trusted certificate, but unencrypted ones only to
    // the same address.
    if (to !== null && (to.protocol === "https:" || to.origin === from.origin)) return to;
    throw new StrongroomError("KEK_UNTRUSTED", "a redirect from https to http");
  }

  #answer(response: HttpResponse): VaultObject {
    const { status, body } = response;
    if (status < 200 || status > 299) throw new VaultRefusal(response);
    try {
      const value: unknown = JSON.parse(body.toString("utf8"));
      if (typeof value === "object" && value !== null) return value as VaultObject;
    } catch {
      // Reported below without the response body, which might contain a key.
    } finally {
      body.fill(0);
    }
    throw new StrongroomError("KEK_REFUSED", "the response is not from Vault or OpenBao");
  }
}

/** Classifies errors that mean the same for every request; `statusFailure` handles the rest. */
export function refusalFailure(refusal: VaultRefusal) {
  const words = refusal.isOfService ? refusal.words : "the response is not from Vault or OpenBao";
  return statusFailure(refusal.status, words, refusal.retryAfter);
}

/**
 * An object in a response.
 * @throws KEK_REFUSED if it is missing.
 */
export function objectIn(answer: VaultObject, name: string): VaultObject {
  const value = answer[name];
  if (typeof value === "object" && value !== null) return value as VaultObject;
  throw new StrongroomError("KEK_REFUSED", `the response has no ${name}`);
}

/**
 * Returns a string field of a response.
 * @throws KEK_REFUSED if it is missing.
 */
export function textIn(answer: VaultObject, name: string): string {
  const value = answer[name];
  if (typeof value === "string" && value !== "") return value;
  throw new StrongroomError("KEK_REFUSED", `the response has no ${name}`);
}
