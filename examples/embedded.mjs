// An encrypted leaderboard inside the process, without a server or a socket.
import { randomBytes } from "node:crypto";
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { open } from "strongroom";

// In production, keep the key and the state directory on another disk than the data.
const folder = process.argv[2] ?? join(import.meta.dirname, "leaderboard");
const keyFile = join(folder, "key");
mkdirSync(folder, { recursive: true, mode: 0o700 });
if (!existsSync(keyFile)) writeFileSync(keyFile, randomBytes(32), { mode: 0o600, flush: true });

await using db = await open({
  dataDir: join(folder, "data"),
  stateDir: join(folder, "state"),
  kek: `file:${keyFile}`,
});
await db.subscribe("news", ({ text }) => console.log(`news: ${text}`));

// The transaction returns null if another task has ended this round in the meantime.
for (let done = null; done === null;) {
  const watch = await db.watch("round");
  const round = Number(await db.execute("GET", "round")) + 1;
  done = await watch.transaction([
    ["SET", "round", round],
    ["ZINCRBY", "points", 3, "ada"],
    ["ZINCRBY", "points", 2, "grace"],
    ["PUBLISH", "news", `round ${round} is over`],
  ]);
}

for (const [player, points] of await db.execute("ZRANGE", "points", 0, 9, "REV", "WITHSCORES"))
  console.log(`${player} has ${points} points`);
