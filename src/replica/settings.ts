/**
 * CONFIG parameters that belong to the node.
 * @module
 */
import { fuelMax } from "../state/lua/engine.ts";
import type { NodeOptions } from "./api/api.ts";
import type { EngineSettings } from "./api/engine-api.ts";
import { cacheProblem } from "./api/memory-budget.ts";
import type { FlushLimits } from "./flush/flusher.ts";

const cacheBytesMin = 4 << 20;
/** Keeps the overhead of headers and commits small, and saves memory. */
const flushBytesDefault = 16 << 20;
const flushIntervalMsDefault = 2000;
/** About one second of a processor core. */
const luaFuelDefault = 200_000_000;
const luaFuelMin = 100_000;

/** @param segmentBytes - A run larger than a segment gets a segment of its own size. */
export function flushLimitsOf(options: NodeOptions, segmentBytes: number): FlushLimits {
  const { flushBytes, flushIntervalMs, pinnedBytes } = options;
  return {
    flushBytes: flushBytes ?? Math.min(flushBytesDefault, segmentBytes),
    flushIntervalMs: flushIntervalMs ?? flushIntervalMsDefault,
    ...(pinnedBytes === undefined ? {} : { pinnedBytes }),
  };
}

export class NodeSettings implements EngineSettings {
  readonly names = ["cache-bytes", "clock", "lua-fuel-max"] as const;
  cacheBytes: number;
  /** Fuel of a script: one unit for each call and each pass of a loop. */
  private luaFuel: number;
  clock: "guarded" | "trusted";

  private readonly memoryBytes: number;

  /** @param memoryBytes - Memory of the machine or container. */
  constructor(options: NodeOptions, memoryBytes: number) {
    this.memoryBytes = memoryBytes;
    this.cacheBytes = options.cacheBytes;
    this.clock = options.clock ?? "guarded";
    this.luaFuel = options.luaFuelMax ?? luaFuelDefault;
  }

  get(name: string): string | null {
    if (name === "cache-bytes") return String(this.cacheBytes);
    if (name === "lua-fuel-max") return String(this.luaFuel);
    return name === "clock" ? this.clock : null;
  }

  set(name: string, value: string): string | null {
    if (name === "clock") return this.setClock(value.toLowerCase());
    if (name === "lua-fuel-max") return this.setFuel(value);
    if (name !== "cache-bytes") return "Unknown option";
    if (!/^\d{1,15}$/.test(value) || Number(value) < cacheBytesMin)
      return `argument must be a number of bytes, at least ${cacheBytesMin}`;
    const problem = cacheProblem(Number(value), this.memoryBytes);
    if (problem !== null) return problem;
    this.cacheBytes = Number(value);
    return null;
  }

  private setFuel(value: string): string | null {
    if (!/^\d{1,10}$/.test(value) || Number(value) < luaFuelMin || Number(value) > fuelMax)
      return `argument must be between ${luaFuelMin} and ${fuelMax} inclusive`;
    this.luaFuel = Number(value);
    return null;
  }

  private setClock(value: string): string | null {
    if (value !== "guarded" && value !== "trusted")
      return "argument(s) must be one of the following: guarded, trusted";
    this.clock = value;
    return null;
  }
}
