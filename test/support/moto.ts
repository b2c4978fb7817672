/**
 * Runs moto, an independent emulator of AWS KMS. scripts/moto.sh installs it.
 * @module
 */

import { join } from "node:path";
import { CreateKeyCommand, KMSClient } from "@aws-sdk/client-kms";
import { pause } from "../../src/platform/testing/wait.ts";
import { Process, root } from "./server.ts";

const readyMsMax = 30_000;

export interface Moto {
  /** `http://127.0.0.1:PORT`. */
  readonly endpoint: string;
  /**
   * Creates a key.
   * @returns its ARN.
   */
  createKey(): Promise<string>;
  /** Stops moto. Its keys are lost. */
  close(): Promise<void>;
}

export async function startMoto(): Promise<Moto> {
  const python = join(root, ".moto/bin/python");

  const moto = new Process([python, "-m", "moto.server", "-H", "127.0.0.1", "-p", "0"]);
  const deadline = Date.now() + readyMsMax;
  let endpoint: string | undefined;
  while (endpoint === undefined) {
    if (!moto.alive || Date.now() > deadline) throw new Error(`no moto: ${moto.output}`);
    await pause(50);
    endpoint = /Running on (http:\/\/127\.0\.0\.1:\d+)/.exec(moto.output)?.[1];
  }
  const credentials = { accessKeyId: "test", secretAccessKey: "test" };
  const client = new KMSClient({ region: "eu-central-1", endpoint, credentials });
  return {
    endpoint,
    createKey: async () => {
      // moto only reports the usage of a key if the request sets it, even to the default.
      const made = await client.send(new CreateKeyCommand({ KeyUsage: "ENCRYPT_DECRYPT" }));
      return made.KeyMetadata?.Arn as string;
    },
    close: async () => {
      client.destroy();
      moto.signal("SIGKILL");
      await moto.ended;
    },
  };
}
