/**
 * Opens a KEK by name; spec.ts lists the schemes. Opening does not contact a KMS, because another
 * KEK may suffice. The code for each kind of KMS is only loaded if it is needed.
 * @module
 */

import { StrongroomError } from "../../base/errors.ts";
import { type KekDeps, systemDeps } from "./deps.ts";
import { readKekVariable } from "./env.ts";
import { readKekFile } from "./file.ts";
import { LocalKek } from "./local.ts";
import type { KekProvider } from "./provider.ts";
import { withKekFiles } from "./secrets.ts";
import { kekForms, splitSpec } from "./spec.ts";

export type { KekDeps } from "./deps.ts";

/** Opens the KEK that `rest` names, without contacting its service. */
type OpenRemote = (rest: string, scheme: string, deps: KekDeps) => KekProvider;

/** The modules of the remote schemes, loaded on demand. */
const remotes: Readonly<Record<string, () => Promise<OpenRemote>>> = {
  vault: async () => (await import("./vault/open.ts")).openVault,
  openbao: async () => (await import("./vault/open.ts")).openVault,
  pkcs11: async () => (await import("./pkcs11/open.ts")).openPkcs11,
  aws: async () => (await import("./aws/open.ts")).openAws,
  gcp: async () => (await import("./gcp/open.ts")).openGcp,
  azure: async () => (await import("./azure/open.ts")).openAzure,
};

/**
 * @throws KEK_SPEC_INVALID; for local keys also KEK_MISSING, KEK_PERMISSIONS, KEK_SIZE,
 *   KEK_UNAVAILABLE.
 */
export async function openKek(spec: string, deps: KekDeps = systemDeps()): Promise<KekProvider> {
  const { scheme, rest } = splitSpec(spec);
  const remote = Object.hasOwn(remotes, scheme) ? remotes[scheme] : undefined;
  if (remote !== undefined) return (await remote())(rest, scheme, deps);
  const key = await readKey(scheme, rest, deps);
  try {
    const reread = scheme === "file" ? () => readKekFile(deps.volumes, rest) : null;
    return new LocalKek(key, deps.primitives, deps.random, { provider: scheme, reread });
  } finally {
    key.fill(0);
  }
}

async function readKey(
  scheme: string,
  rest: string,
  { environment, volumes }: KekDeps,
): Promise<Buffer> {
  if (scheme === "file" && rest !== "" && !rest.includes("\0")) return readKekFile(volumes, rest);
  if (scheme === "env" && /^[A-Za-z_][A-Za-z0-9_]*$/.test(rest))
    return withKekFiles(volumes, (files) => readKekVariable(rest, environment, files));
  // Do not echo the spec, because the user may have entered a key instead of its name.
  throw new StrongroomError("KEK_SPEC_INVALID", `must be one of ${kekForms}`);
}
