/**
 * Reads the variables with which Vault's own client chooses its proxy and its certificates. The
 * files are read for each request, because tools such as cert-manager replace them.
 * VAULT_SKIP_VERIFY is ignored on purpose: the data keys are sent to this server.
 * @module
 */

import { join } from "node:path";
import { StrongroomError } from "../../../base/errors.ts";
import type { Volumes } from "../../../base/ports.ts";
import type { AgentOptions } from "../../../platform/net/agents.ts";
import { type Environment, readVariable } from "../../../platform/process/variables.ts";
import {
  readCertificates,
  readSecretText,
  UnsetCredentials,
  unavailableIfStalled,
} from "../secrets.ts";
import { type VaultSpec, variableNames } from "./spec.ts";

type Variable = (name: string) => string | null;

async function certificatesIn(volumes: Volumes, folder: string): Promise<string> {
  let names: string[];
  try {
    names = await volumes.list(folder);
  } catch (cause) {
    if (cause instanceof StrongroomError) throw unavailableIfStalled(cause);
    throw new StrongroomError("KEK_CREDENTIALS", `${folder}: ${Object(cause).code}`, { cause });
  }
  if (names.length === 0) throw new StrongroomError("KEK_CREDENTIALS", `${folder} is empty`);
  const texts: string[] = [];
  for (const name of names) texts.push(await readCertificates(volumes, join(folder, name)));
  return texts.join("\n");
}

async function authoritiesOf(volumes: Volumes, { caFile }: VaultSpec, variable: Variable) {
  const file = caFile ?? variable("CACERT");
  if (file !== null) return readCertificates(volumes, file);
  const folder = variable("CAPATH");
  return variable("CACERT_BYTES") ?? (folder === null ? null : certificatesIn(volumes, folder));
}

async function clientCertificateOf(volumes: Volumes, variable: Variable) {
  const cert = variable("CLIENT_CERT");
  const key = variable("CLIENT_KEY");
  if (cert === null && key === null) return {};
  if (cert === null || key === null)
    throw new UnsetCredentials("set both VAULT_CLIENT_CERT and VAULT_CLIENT_KEY");
  return { cert: await readCertificates(volumes, cert), key: await readSecretText(volumes, key) };
}

/** @throws KEK_CREDENTIALS if a file cannot be used; KEK_UNAVAILABLE. */
export async function connectionOf(
  spec: VaultSpec,
  environment: Environment,
  volumes: Volumes,
): Promise<AgentOptions> {
  const variable: Variable = (name) =>
    readVariable(environment, variableNames(spec.provider, name));
  const proxy = variable("PROXY_ADDR") ?? variable("HTTP_PROXY");
  const ca = await authoritiesOf(volumes, spec, variable);
  const servername = variable("TLS_SERVER_NAME");
  return {
    environment: proxy === null ? environment : { https_proxy: proxy },
    ...(ca === null ? {} : { ca }),
    ...(servername === null ? {} : { servername }),
    ...(await clientCertificateOf(volumes, variable)),
  };
}
