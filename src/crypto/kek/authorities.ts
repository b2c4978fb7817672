/**
 * The certificate authorities of a cloud's key service.
 * @module
 */
import type { Volumes } from "../../base/ports.ts";
import { followingAuthorities } from "../../platform/net/agents.ts";
import { readCertificates } from "./secrets.ts";

/**
 * The options for the authorities in a file, or for the default ones if the path is null.
 * @throws the errors of `readCertificates`, so that a wrong path is reported early.
 */
export async function authoritiesAt(volumes: Volumes, path: string | null) {
  if (path === null) return {};
  const read = () => readCertificates(volumes, path);
  return followingAuthorities(await read(), read);
}
