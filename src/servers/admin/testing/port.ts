/**
 * An admin port of a fake node, in its own directory.
 * @module
 */
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { stateFolderOf } from "../../../node/state-directory.ts";
import { systemRandom } from "../../../platform/crypto/random.ts";
import { NodeDisk } from "../../../platform/disk/disk.ts";
import { Overview } from "../doctor/overview.ts";
import { healthPages } from "../health.ts";
import { metricsPage } from "../metrics/page.ts";
import { readTokenFile, tokenFile, writeRunFile } from "../run-file.ts";
import { type AdminOptions, type AdminServer, type AdminServices, serveAdmin } from "../serve.ts";
import { drawToken, keepToken } from "../token.ts";
import { NodeDouble } from "./double.ts";

export const disk = new NodeDisk();

export interface TestPort {
  /** Data directory. */
  readonly directory: string;
  readonly stateDir: string;
  /** Folder of the data directory in the state directory. */
  readonly folder: string;
  readonly node: NodeDouble;
  readonly token: string;
  readonly readToken: string;
  readonly server: AdminServer;
  readonly url: string;
  close(): Promise<void>;
}

export async function openTestPort(
  options: Partial<AdminOptions & AdminServices> = {},
): Promise<TestPort> {
  const directory = mkdtempSync(join(tmpdir(), "admin-"));
  const stateDir = mkdtempSync(join(tmpdir(), "admin-state-"));
  const folder = stateFolderOf(stateDir, directory);
  disk.makeDirectory(folder);
  const node = new NodeDouble();
  const token = drawToken(disk, systemRandom, tokenFile(folder));
  const readToken = keepToken(disk, systemRandom, readTokenFile(folder));
  const server = await serveAdmin({ token, readToken, host: "127.0.0.1", port: 0, ...options });
  server.attach({
    overview: new Overview(node, () => null),
    backend: node,
    random: systemRandom,
    probe: async () => {},
    pages: { ...healthPages(node, () => true), "/metrics": metricsPage(node, () => null) },
    ...options,
  });
  const certificate =
    options.tls === undefined ? {} : { certificate: String(disk.readFile(options.tls.paths.cert)) };
  const { url } = server;
  writeRunFile(disk, folder, directory, { pid: process.pid, url, ...certificate });
  return {
    directory,
    stateDir,
    folder,
    node,
    token,
    readToken,
    server,
    url,
    close: async () => {
      await server.close();
      for (const made of [directory, stateDir]) rmSync(made, { recursive: true, force: true });
    },
  };
}
