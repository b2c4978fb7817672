/**
 * Checks AWS Signature Version 4, in the header `Authorization` or in the query (IAM User Guide,
 * "Create a signed AWS API request"). Hazard: whatever the signature does not cover, an
 * eavesdropper can change, so the body is always hashed here, and the host and the action must be
 * signed.
 * @module
 */
import { createHmac, hash, timingSafeEqual } from "node:crypto";
import { SqsError } from "../errors.ts";
import { type SqsRequest, splitUrl } from "./http.ts";
import { isForm, parsePairs } from "./protocols.ts";

const algorithm = "AWS4-HMAC-SHA256";
const skewMsMax = 15 * 60_000;
const expiresSecondsMax = 7 * 86_400;
const signingKeysMax = 1000;

/** What a client claims about its signature. None of it has been verified yet. */
export interface Claim {
  readonly keyId: string;
  /** `DATE/REGION/SERVICE/aws4_request`. */
  readonly scope: string;
  readonly signedHeaders: string;
  readonly signature: string;
  /** `YYYYMMDDTHHMMSSZ`. */
  readonly date: string;
  /** Seconds, for a signature in the query. */
  readonly expires: string | undefined;
}

type Head = Pick<SqsRequest, "url" | "headers">;

const incomplete = (text: string): SqsError => new SqsError("IncompleteSignature", text);
const mismatch = (text: string): SqsError => new SqsError("SignatureDoesNotMatch", text);

const compact = (ms: number): string =>
  Number.isNaN(ms) ? "" : new Date(ms).toISOString().replace(/[-:]|\.\d+/g, "");

/** @returns null if the request has no signature of this version. @throws MalformedQueryString. */
export function claimOf({ url, headers }: Head): Claim | null {
  const { authorization = "" } = headers;
  let fields: Map<string, string>;
  if (authorization.startsWith(`${algorithm} `)) {
    const parts = authorization.slice(algorithm.length).split(",");
    fields = new Map(parts.map((part) => part.trim().split("=", 2) as [string, string]));
    fields.set("Date", headers["x-amz-date"] ?? compact(Date.parse(headers.date ?? "")));
    fields.delete("Expires");
  } else {
    const pairs = parsePairs(splitUrl(url).query).filter(([name]) => name.startsWith("X-Amz-"));
    fields = new Map(pairs.map(([name, value]) => [name.slice("X-Amz-".length), value]));
    if (fields.get("Algorithm") !== algorithm) return null;
  }
  const credential = fields.get("Credential") ?? "";
  const slash = `${credential}/`.indexOf("/");
  return {
    keyId: credential.slice(0, slash),
    scope: credential.slice(slash + 1),
    signedHeaders: fields.get("SignedHeaders") ?? "",
    signature: fields.get("Signature") ?? "",
    date: fields.get("Date") ?? "",
    expires: fields.get("Expires"),
  };
}

function checkForm({ scope, signedHeaders, signature, date }: Claim, { headers }: Head): void {
  if (!/^\d{8}T\d{6}Z$/.test(date))
    throw incomplete("The request needs X-Amz-Date in the form YYYYMMDDTHHMMSSZ.");
  const [, day, service] = /^(\d{8})\/[\w-]{1,64}\/([\w-]+)\/aws4_request$/.exec(scope) ?? [];
  if (day === undefined)
    throw incomplete("Credential must have the form KEY/DATE/REGION/sqs/aws4_request.");
  if (signature === "" || signedHeaders === "")
    throw incomplete("The signature needs the parameters SignedHeaders and Signature.");
  const isFormWithTarget = isForm(headers) && headers["x-amz-target"] !== undefined;
  // Perl's Amazon::SQS::Simple sends such forms, and signs for "s3" unless the host is at AWS.
  if (service !== "sqs" && !(service === "s3" && isFormWithTarget))
    throw mismatch("Credential should be scoped to correct service: 'sqs'.");
  if (!date.startsWith(day)) throw mismatch("The date in Credential differs from X-Amz-Date.");
  const signed = signedHeaders.split(";");
  // A long header could otherwise be hashed thousands of times.
  if (new Set(signed).size < signed.length)
    throw incomplete("SignedHeaders must name each header only once.");
  // A JSON body can be crafted so that, read as a form, it contains a different action.
  for (const name of ["host", "x-amz-target", ...(isFormWithTarget ? ["content-type"] : [])])
    if (headers[name] !== undefined && !signed.includes(name))
      throw incomplete(`The header '${name}' must be among the SignedHeaders.`);
}

function checkTime({ date, expires }: Claim, nowMs: number): void {
  const signedMs = Date.parse(date.replace(/^(....)(..)(..)T(..)(..)/, "$1-$2-$3T$4:$5:"));
  if (expires !== undefined && !(/^\d+$/.test(expires) && Number(expires) <= expiresSecondsMax))
    throw incomplete(`X-Amz-Expires must be a number of seconds up to ${expiresSecondsMax}.`);
  const validMs = expires === undefined ? skewMsMax : 1000 * Number(expires);
  if (signedMs > nowMs + skewMsMax)
    throw mismatch(
      `Signature not yet current: ${date} is still later than ${compact(nowMs + skewMsMax)}`,
    );
  if (!(signedMs >= nowMs - validMs))
    throw mismatch(`Signature expired: ${date} is now earlier than ${compact(nowMs - validMs)}`);
}

/** RFC 3986, section 2.1, for all but the unreserved characters. */
const encode = (text: string): string =>
  encodeURIComponent(text).replace(
    /[!'()*]/g,
    (one) => `%${one.charCodeAt(0).toString(16).toUpperCase()}`,
  );

function canonicalQuery(query: string): string {
  if (query === "") return "";
  // A space sorts before every character of a name.
  const pairs = parsePairs(query)
    .filter(([name]) => name !== "X-Amz-Signature")
    .map(([name, value]) => `${encode(name)} ${encode(value)}`);
  return pairs.sort().join("&").replaceAll(" ", "=");
}

function canonicalRequest({ method, url, headers, body }: SqsRequest, signed: string): string {
  const { path, query } = splitUrl(url);
  const uri = path === "/" ? path : path.split("/").map(encode).join("/");
  let text = `${method}\n${uri}\n${canonicalQuery(query)}\n`;
  for (const name of signed.split(";"))
    text += `${name}:${String(headers[name] ?? "").replace(/\s+/g, " ")}\n`;
  return `${text}\n${signed}\n${hash("sha256", body)}`;
}

const hmac = (key: Buffer | string, text: string): Buffer =>
  createHmac("sha256", key).update(text).digest();

export class Signatures {
  /** By key id and scope. Only a valid signature adds an entry. */
  private readonly signingKeys = new Map<string, Buffer>();

  /** @throws IncompleteSignature, SignatureDoesNotMatch. */
  check(request: SqsRequest, claim: Claim, secret: string, nowMs: number): void {
    const { keyId, scope, date, signedHeaders, signature } = claim;
    checkForm(claim, request);
    checkTime(claim, nowMs);
    const name = `${keyId}/${scope}`;
    const known = this.signingKeys.get(name);
    const key = known ?? scope.split("/").reduce<Buffer>(hmac, Buffer.from(`AWS4${secret}`));
    const digest = hash("sha256", Buffer.from(canonicalRequest(request, signedHeaders), "latin1"));
    const own = hmac(key, `${algorithm}\n${date}\n${scope}\n${digest}`);
    if (!/^[0-9a-f]{64}$/.test(signature) || !timingSafeEqual(own, Buffer.from(signature, "hex")))
      throw mismatch(
        "The request signature we calculated does not match the signature you provided. Check " +
          "the secret access key.",
      );
    if (known !== undefined) return;
    if (this.signingKeys.size >= signingKeysMax) this.forget();
    this.signingKeys.set(name, key);
  }

  /** Zeroes the derived keys. */
  forget(): void {
    for (const key of this.signingKeys.values()) key.fill(0);
    this.signingKeys.clear();
  }
}
