/**
 * Loaded into the nodes of a soak test. It regularly counts the objects that survive a full garbage
 * collection, because a leak of a few megabytes per hour does not show in the memory of a process.
 */
const { renameSync, writeFileSync } = require("node:fs");
const { queryObjects } = require("node:v8");
const { isMainThread } = require("node:worker_threads");

/** A count stops the node for a second or two, so it must be too rare to affect the p99. */
const everyMs = 120_000;
const path = `${process.env.SOAK_FOLDER}/live-objects-${process.pid}.json`;

function count() {
  const counts = { objects: queryObjects(Object), promises: queryObjects(Promise) };
  writeFileSync(`${path}.new`, JSON.stringify(counts));
  renameSync(`${path}.new`, path);
}

if (isMainThread && ["serve", "init", "join"].some((word) => process.argv.includes(word))) {
  count();
  setInterval(count, everyMs).unref();
}
