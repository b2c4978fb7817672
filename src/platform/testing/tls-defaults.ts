/**
 * Changes Node's TLS defaults until the end of a test.
 * @module
 */
import tls from "node:tls";
import { onTestFinished } from "vitest";

/** Has the effect of one of Node's options, of another build of Node, or of an application. */
export function setTlsDefault(name: string, value: string): void {
  const before = Reflect.get(tls, name);
  Reflect.set(tls, name, value);
  onTestFinished(() => void Reflect.set(tls, name, before));
}

/** Makes the process look as if it had been started with `--tls-cipher-list`. */
export function passCipherList(list: string): void {
  setTlsDefault("DEFAULT_CIPHERS", list);
  process.execArgv.push(`--tls-cipher-list=${list}`);
  onTestFinished(() => void process.execArgv.pop());
}
