// Semantic search: finds notes by their meaning. Neither the notes nor their embeddings, from which
// the text could be recovered, are readable on disk. The model runs in this process.
import { pipeline } from "@huggingface/transformers";
import { open } from "strongroom";

const notes = [
  ["health", "The doctor prescribed antibiotics for my throat infection."],
  ["health", "I jog five kilometres every morning before breakfast."],
  ["money", "The landlord raised the rent by ten percent."],
  ["money", "My salary is paid on the last Friday of each month."],
  ["travel", "Our flight to Lisbon leaves on Tuesday at noon."],
  ["travel", "The hotel charges 140 euros per night."],
];

// The first run downloads the model, which has 90 MB.
const model = await pipeline("feature-extraction", "Xenova/all-MiniLM-L6-v2", { dtype: "fp32" });

/** Returns the 384 FLOAT32 numbers of a text's embedding, as bytes. */
async function embed(text) {
  const { data } = await model(text, { pooling: "mean", normalize: true });
  return new Uint8Array(data.buffer, data.byteOffset, data.byteLength);
}

await using db = await open({ temporary: true });
await db.execute(
  ...["FT.CREATE", "notes", "PREFIX", 1, "note:", "SCHEMA", "topic", "TAG", "text", "TEXT"],
  ...["embedding", "VECTOR", "HNSW", 6, "TYPE", "FLOAT32", "DIM", 384, "DISTANCE_METRIC", "COSINE"],
);
for (const [n, [topic, text]] of notes.entries()) {
  const embedding = await embed(text);
  await db.execute("HSET", `note:${n}`, "topic", topic, "text", text, "embedding", embedding);
}

/** Prints the nearest note among those that match the filter. */
async function ask(question, filter = "*") {
  const reply = await db.execute(
    ...["FT.SEARCH", "notes", `(${filter})=>[KNN 1 @embedding $question]`, "RETURN", 1, "text"],
    ...["PARAMS", 2, "question", await embed(question), "DIALECT", 2],
  );
  const [nearest] = reply.get("results");
  console.log(`${question}\n  ${nearest.get("extra_attributes").get("text")}`);
}

await ask("Which medicine am I taking?");
await ask("When do we go to Portugal?");
await ask("What does housing cost?", "@topic:{money}");
await ask("What does housing cost?", "@topic:{travel}");
await model.dispose();
