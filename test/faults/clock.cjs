/**
 * Loaded into a node before its program: moves the wall clock of this process by the milliseconds in
 * the file CLOCK_OFFSET_FILE, which can change at any time. An error of less than an hour ends with
 * the process, because a node that starts alone is documented to believe it within seconds.
 * @module
 */
const { readFileSync } = require("node:fs");

const realNow = Date.now;
let offsetMs = 0;
const load = () => Number(readFileSync(process.env.CLOCK_OFFSET_FILE, "utf8") || offsetMs);
const inheritedMs = load();
const read = () => {
  const wantedMs = load();
  offsetMs = wantedMs === inheritedMs && Math.abs(wantedMs) < 3_600_000 ? 0 : wantedMs;
};
read();
setInterval(read, 100).unref();
Date.now = () => realNow() + offsetMs;
