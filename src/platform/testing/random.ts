/**
 * A Random port for tests that choose the bytes.
 * @module
 */
import type { Random } from "../../base/ports.ts";

/** Takes both public and secret bytes from `draw`. */
export const randomOf = (draw: (length: number) => Buffer): Random => ({
  public: (length) => draw(length),
  secret: (length) => draw(length),
});
