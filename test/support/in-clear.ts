/**
 * Starts nodes without encryption, and restarts them as an operator would.
 * @module
 */
import { expect } from "vitest";
import type { Server } from "./server.ts";

export const inClear = ["--encryption", "off"];

/**
 * Starts with the same settings, or with `--encryption migrate` after the node has refused them.
 */
export async function restart(server: Server): Promise<void> {
  try {
    await server.start();
  } catch (error) {
    expect((error as Error).message).toContain("ENCRYPTION_OFF_OVER_SEALED");
    server.flags = server.flags.map((flag) => (flag === "off" ? "migrate" : flag));
    await server.start();
  }
}
