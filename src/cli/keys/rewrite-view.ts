/**
 * Formats the progress, speed and remaining time of a rewrite.
 * @module
 */
import type { RewriteInfo } from "../../replica/api/key-api.ts";
import { renderDuration } from "../admin/progress.ts";
import { renderBytes } from "../table.ts";

/** Progress as a fraction between 0 and 1. It is 1 if there is nothing to rewrite. */
export function partDone(view: RewriteInfo): number {
  if (view.state === "done") return 1;
  return view.bytesTotal === 0 ? 0 : Math.min(1, view.bytesDone / view.bytesTotal);
}

function rateText(bytesPerSecond: number): string {
  return bytesPerSecond === 0 ? "no limit" : `at most ${renderBytes(bytesPerSecond)}/s`;
}

/** The text after the progress bar. */
export function progressNote(view: RewriteInfo): string {
  const done = `${renderBytes(view.bytesDone)} of ${renderBytes(view.bytesTotal)}`;
  if (view.state === "done") return done;
  const now = `${renderBytes(view.currentBytesPerSecond)}/s (${rateText(view.bytesPerSecond)})`;
  return `${done}, ${now}, ${renderDuration(view.etaMs)} left`;
}

/** For example `rewrite of key 1: running, 40 %, …`. */
export function rewriteLine(view: RewriteInfo): string {
  const name = view.keyId === 0 ? "plaintext data" : `key ${view.keyId}`;
  const percent = Math.floor(partDone(view) * 100);
  const tail = view.state === "running" ? `, ${progressNote(view)}` : "";
  return `rewrite of ${name}: ${view.state}, ${percent} %${tail}`;
}
