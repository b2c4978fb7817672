/**
 * TIME. Seconds since 1970 and microseconds of the current second, as two bulk strings.
 * @module
 */
import { command } from "../define.ts";

/**
 * The last time returned. It is derived from two clocks whose millisecond boundaries differ.
 */
let lastMicros = 0;

export const time = command({
  name: "time",
  tips: ["nondeterministic_output"],
  arity: 1,
  flags: ["loading", "stale", "fast"],
  since: "2.6.0",
  summary: "Reads the time by which keys expire, in seconds and microseconds",
  when: "deferred",
  run: ({ server, reply }) => {
    const nowMs = server.engine.timeMs;
    const fraction = Math.floor((server.host.clock.monotonicMs() % 1) * 1000);
    const micros = Math.floor(nowMs) * 1000 + fraction;
    // Ignores backward steps of up to 1 ms. A larger step means that the clock was set back.
    if (micros > lastMicros || micros + 1000 < lastMicros) lastMicros = micros;
    reply.array(2);
    reply.bulkText(String(Math.floor(lastMicros / 1_000_000)));
    reply.bulkText(String(lastMicros % 1_000_000));
  },
});
