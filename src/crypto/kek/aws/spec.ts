/**
 * Parses `aws:ARN?…`, the name of a symmetric key in AWS KMS. Aliases are refused: they can be
 * pointed at another key, after which existing DEKs could no longer be unwrapped. See
 * docs/operations/key-services.md.
 * @module
 */
import { checkParameters, endpointIn, type Refuse, refuserOf } from "../parameters.ts";

export interface AwsSpec {
  /** `arn:aws:kms:REGION:ACCOUNT:key/ID`. */
  readonly arn: string;
  readonly region: string;
  /** Overrides the region's endpoint, for example with a VPC endpoint or a test server. */
  readonly endpoint: string | null;
  /** Profile name in the shared configuration files. */
  readonly profile: string | null;
  /** Stored with each wrapped key: `aws:ARN`, where a replica may use another region's ARN. */
  readonly id: string;
}

const arnForm = /^arn:aws[a-z-]{0,20}:kms:([a-z0-9-]{1,40}):\d{12}:key\/(mrk-)?[0-9a-f-]{32,40}$/;
const parameters: readonly string[] = ["endpoint", "profile", "id"];
const refuse: Refuse = refuserOf("aws");

/** @throws KEK_SPEC_INVALID, which describes the problem without quoting the spec. */
export function parseAwsSpec(text: string): AwsSpec {
  const [arn = "", query, ...more] = text.split("?");
  const found = arnForm.exec(arn);
  if (found === null || more.length > 0) refuse("needs the ARN of a key, not of an alias");
  const given = new URLSearchParams(query ?? "");
  checkParameters(given, parameters, refuse);
  const profile = given.get("profile");
  if (profile !== null && !/^[\w.@-]{1,64}$/.test(profile)) refuse("profile is not a valid name");
  return {
    arn,
    region: found[1],
    endpoint: endpointIn(given, refuse)?.origin ?? null,
    profile,
    id: idOf(given, arn),
  };
}

/**
 * Only the replicas of a multi-Region key share their material. Under the id of any other key, this
 * one would wrap data keys that the other cannot unwrap.
 */
function idOf(query: URLSearchParams, arn: string): string {
  const id = query.get("id") ?? `aws:${arn}`;
  const named = id.slice("aws:".length);
  const withoutRegion = (text: string): string => text.replace(/:kms:[^:]+/, "");
  const isReplica = arn.includes(":key/mrk-") && withoutRegion(named) === withoutRegion(arn);
  if (id.startsWith("aws:") && arnForm.test(named) && (named === arn || isReplica)) return id;
  return refuse("id must be aws: and the ARN of the same multi-Region key in another region");
}
