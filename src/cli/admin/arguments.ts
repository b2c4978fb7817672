/**
 * Parses the arguments of the admin commands. Parsing is strict, because a typo in a key id could
 * select a different key.
 * @module
 */
import { StrongroomError } from "../../base/errors.ts";
import { parseSetting } from "../../setup/parse.ts";

const keyIdMax = 0xffff_ffff;

/**
 * Parses a decimal key id. Some commands also accept 0, which stands for unencrypted data.
 * @throws CONFIG_INVALID.
 */
export function keyIdOf(text: string, smallest: 0 | 1 = 1): number {
  const id = /^(0|[1-9]\d{0,9})$/.test(text) ? Number(text) : -1;
  if (id < smallest || id > keyIdMax)
    throw new StrongroomError(
      "CONFIG_INVALID",
      `the key id must be a whole number, at least ${smallest}`,
    );
  return id;
}

/** @throws CONFIG_INVALID if the text is not "storage", "log" or "peer". */
export function purposeOf(text: string): "storage" | "log" | "peer" {
  if (text === "storage" || text === "log" || text === "peer") return text;
  throw new StrongroomError("CONFIG_INVALID", "the purpose must be storage, log or peer");
}

const rate = { kind: "size", min: 0, max: 2 ** 40, default: undefined, help: "" } as const;

/** Parses a rate in bytes per second with a unit, such as `50mb`. 0 means no limit. */
export function rateOf(text: string): number {
  return parseSetting(rate, text, "--throttle") as number;
}

/** @throws CONFIG_INVALID if the text is not a log index. */
export function indexOf(text: string): number {
  if (!/^[1-9]\d{0,14}$/.test(text))
    throw new StrongroomError("CONFIG_INVALID", "the index must be a whole number, at least 1");
  return Number(text);
}
