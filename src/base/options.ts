/**
 * Reads an object of options that an application has passed. Hazard: spreading it would drop the
 * options that it inherits, or that its class has as getters, such as `backup` or `kek`.
 * @module
 */
import { StrongroomError } from "./errors.ts";

/**
 * Reads each option once, and omits those that are undefined.
 * @throws CONFIG_INVALID if the object has a property of its own that is not among `names`.
 */
export function readOptions(
  caller: string,
  options: unknown,
  names: readonly string[],
): Record<string, unknown> {
  const source = (typeof options === "object" ? (options ?? {}) : {}) as Record<string, unknown>;
  const unknown = Object.keys(source).find((name) => !names.includes(name));
  if (unknown !== undefined)
    throw new StrongroomError(
      "CONFIG_INVALID",
      `${caller} has no option ${unknown}; it has ${names.join(", ")}`,
    );
  const entries = names.map((name) => [name, source[name]]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}
