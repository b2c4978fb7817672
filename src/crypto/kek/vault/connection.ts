/**
 * Reads the variables with which Vault's own client chooses its proxy and its certificates. The
 * files are read for each request, because tools such as cert-manager replace them.
 * VAULT_SKIP_VERIFY is ignored on purpose: the data keys are sent to this server.
 * @module
 */
import { join } from "node:path";
import { StrongroomError } from "../../../base/errors.ts";
import { listFiles } from "../../../platform/disk/secret-file.ts";
import type { AgentOptions } from "../../../platform/net/agents.ts";
import { type Environment, readVariable } from "../../../platform/process/variables.ts";
import { readCertificates, readSecretText } from "../secrets.ts";
import { type VaultSpec, variableNames } from "./spec.ts";

type Variable = (name: string) => string | null;

function certificatesIn(folder: string): string {
  let names: string[];
  try {
    names = listFiles(folder);
  } catch (cause) {
    throw new StrongroomError("KEK_CREDENTIALS", `${folder}: ${Object(cause).code}`, { cause });
  }
  if (names.length === 0) throw new StrongroomError("KEK_CREDENTIALS", `${folder} is empty`);
  return names.map((name) => readCertificates(join(folder, name))).join("\n");
}

function authoritiesOf({ caFile }: VaultSpec, variable: Variable): string | null {
  const file = caFile ?? variable("CACERT");
  if (file !== null) return readCertificates(file);
  const folder = variable("CAPATH");
  return variable("CACERT_BYTES") ?? (folder === null ? null : certificatesIn(folder));
}

function clientCertificateOf(variable: Variable): { cert?: string; key?: string } {
  const cert = variable("CLIENT_CERT");
  const key = variable("CLIENT_KEY");
  if (cert === null && key === null) return {};
  if (cert === null || key === null)
    throw new StrongroomError("KEK_CREDENTIALS", "set both VAULT_CLIENT_CERT and VAULT_CLIENT_KEY");
  return { cert: readCertificates(cert), key: readSecretText(key) };
}

/** @throws KEK_CREDENTIALS if a file cannot be used. */
export function connectionOf(spec: VaultSpec, environment: Environment): AgentOptions {
  const variable: Variable = (name) =>
    readVariable(environment, variableNames(spec.provider, name));
  const proxy = variable("PROXY_ADDR") ?? variable("HTTP_PROXY");
  const ca = authoritiesOf(spec, variable);
  const servername = variable("TLS_SERVER_NAME");
  return {
    environment: proxy === null ? environment : { https_proxy: proxy },
    ...(ca === null ? {} : { ca }),
    ...(servername === null ? {} : { servername }),
    ...clientCertificateOf(variable),
  };
}
