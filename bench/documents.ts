/**
 * Generates the documents of the search benchmark. Each has 27 words, two tags, a number and a
 * vector. The vectors imitate sentence embeddings: a common offset, a subject, a topic, a few of
 * the topic's concepts, and noise.
 * @module
 */
import { chooser } from "../src/platform/testing/chooser.ts";

export const dimensions = 384;
const wordsPerDocument = 27;
const vocabulary = 30_000;
const subjects = 32;
const topics = 1024;
const concepts = 4096;
const conceptsPerTopic = 24;
const conceptsPerDocument = 5;

export interface Document {
  readonly text: string;
  readonly tenant: string;
  readonly kind: string;
  readonly price: number;
  /** Has length 1. */
  readonly vector: Float32Array;
}

/** The word with this rank. Its frequency follows Zipf's law. */
export const wordOf = (rank: number): string => `w${rank}`;

/** Returns a generator that yields the same documents on every run. */
export function documentSource(): () => Document {
  const random = chooser(1);
  const below = (bound: number): number => Math.floor(random() * bound);
  const direction = (): Float32Array =>
    Float32Array.from({ length: dimensions }, () => random() + random() + random() - 1.5);
  const offset = direction();
  const ofSubject = Array.from({ length: subjects }, direction);
  const ofConcept = Array.from({ length: concepts }, direction);
  const ofTopic = Array.from({ length: topics }, () => ({
    direction: direction(),
    concepts: Array.from({ length: conceptsPerTopic }, () => ofConcept[below(concepts)]),
  }));
  const embedding = (): Float32Array => {
    const topic = below(topics);
    const parts = [offset, ofSubject[topic % subjects], ofTopic[topic].direction];
    for (let n = 0; n < conceptsPerDocument; n++)
      parts.push(ofTopic[topic].concepts[below(conceptsPerTopic)]);
    const vector = new Float32Array(dimensions);
    for (let n = 0; n < dimensions; n++) vector[n] = 2 * random() - 1;
    for (const part of parts) {
      const weight = 0.5 + random();
      for (let n = 0; n < dimensions; n++) vector[n] += weight * part[n];
    }
    const length = Math.sqrt(dotProduct(vector, vector));
    for (let n = 0; n < dimensions; n++) vector[n] /= length;
    return vector;
  };
  const word = (): string => wordOf(Math.floor(vocabulary ** random()));
  return () => ({
    text: Array.from({ length: wordsPerDocument }, word).join(" "),
    tenant: `t${below(100)}`,
    kind: `k${below(10)}`,
    price: below(10_000),
    vector: embedding(),
  });
}

export function dotProduct(one: Float32Array, other: Float32Array): number {
  let sum = 0;
  for (let n = 0; n < dimensions; n++) sum += one[n] * other[n];
  return sum;
}
