// Redis OM for Node.js, with the version of node-redis that it depends on. See common.py for the
// arguments. The third one is the folder in which the package is installed.
import assert from "node:assert/strict";
import { createRequire } from "node:module";

const [port, phase, folder] = process.argv.slice(2);
const require = createRequire(`${folder}/`);
const { Repository, Schema } = require("redis-om");
const client = await require("redis")
  .createClient({ url: `redis://127.0.0.1:${port}` })
  .connect();

for (const dataStructure of ["JSON", "HASH"]) {
  const fields = {
    artist: { type: "string" },
    title: { type: "text", sortable: true },
    year: { type: "number", sortable: true },
    genres: { type: "string[]" },
    isLive: { type: "boolean" },
    released: { type: "date", sortable: true },
    studio: { type: "point" },
  };
  const albums = new Repository(
    new Schema(`album${dataStructure}`, fields, { dataStructure }),
    client,
  );
  await albums.createIndex();
  const album = (artist, title, year, genres) => {
    const studio = { longitude: year - 1990, latitude: 1 };
    return {
      artist,
      title,
      year,
      genres,
      isLive: year > 1995,
      released: new Date(`${year}-06-01`),
      studio,
    };
  };
  if (phase === "write") {
    await albums.save(
      album("AC/DC & friends", "The Running Butterflies", 1990, ["rock", "hard rock"]),
    );
    await albums.save(album("Mushroomhead", "Butterfly runs", 1999, ["metal"]));
    await albums.save("gone", album("Nobody", "Silence", 2000, ["rock"]));
    await albums.remove("gone");
    await albums.dropIndex();
    await albums.createIndex();
  }
  const where = (field) => albums.search().where(field);
  const cases = [
    [where("artist").equals("AC/DC & friends"), [1990]],
    [where("artist").does.not.equal("Mushroomhead").or("year").between(1998, 2005), [1999, 1990]],
    [where("title").matches("butterfly"), [1999, 1990]],
    [where("title").matchesExactly("running butterflies"), [1990]],
    [where("title").match("buterfly", { fuzzyMatching: true, levenshteinDistance: 1 }), [1999]],
    [where("genres").containOneOf("hard rock", "jazz").and("isLive").is.false(), [1990]],
    [where("released").after(new Date("1995-01-01")), [1999]],
    [where("studio").inRadius((circle) => circle.origin(9, 1).radius(50).miles), [1999]],
    [albums.searchRaw("@year:[(1990 +inf]"), [1999]],
  ];
  for (const [search, expected] of cases) {
    const found = await search.sortDescending("year").return.all({ pageSize: 1 });
    assert.deepEqual(
      found.map(({ year }) => year),
      expected,
      search.query,
    );
  }
  assert.equal(await albums.search().return.count(), 2);
  assert.equal((await albums.search().return.min("released")).year, 1990);
  assert.equal((await albums.search().return.allIds()).length, 2);
}
await client.quit();
