/**
 * Simulated machines: each has its own network namespace. The program in `program/network.go`
 * carries the packets between them, delays or drops them, and searches them for plaintext.
 * @module
 */
import { type ChildProcess, execFileSync, spawn } from "node:child_process";
import { join } from "node:path";
import { createInterface } from "node:readline";

export const program = join(import.meta.dirname, "../../.faults/faults");
/** As on a network with jumbo frames. */
const packetBytesMax = 9000;
const ip = (...args: string[]) => execFileSync("ip", args);

interface Traffic {
  /** Between all machines except that of the clients. */
  readonly carriedBytes: number;
  /** Packets with the marker. */
  readonly fromClients: number;
  readonly betweenOthers: number;
}

export interface LinkState {
  readonly delayMs?: number;
  readonly lossPercent?: number;
  /** Limits the loss to packets from or to this TCP port. */
  readonly port?: number;
}

export class Network {
  private readonly machines: readonly string[];
  private readonly carrier: ChildProcess;
  private readonly lines: AsyncIterator<string>;
  private readonly unplugged: string[] = [];

  private constructor(machines: readonly string[], marker: string) {
    this.machines = machines;
    const stdio = ["pipe", "pipe", "inherit"] as const;
    this.carrier = spawn(program, ["network", marker, ...machines], { stdio: [...stdio] });
    const input = this.carrier.stdout as NodeJS.ReadableStream;
    this.lines = createInterface({ input })[Symbol.asyncIterator]();
  }

  /** @param machines - Names. This process uses the network of the first one. */
  static async start(machines: readonly string[], marker: string): Promise<Network> {
    const network = new Network(machines, marker);
    if ((await network.lines.next()).done) throw new Error("the network did not start");
    // `ip netns` keeps its names there. The directory of the real machine is not changed.
    execFileSync("mount", ["-t", "tmpfs", "none", "/run"]);
    for (const name of machines) network.attach(name);
    return network;
  }

  /** Creates a machine's namespace, and moves its device there from that of this process. */
  private attach(name: string): void {
    const inside = name === this.machines[0] ? [] : ["-n", name];
    if (inside.length > 0) {
      ip("netns", "add", name);
      ip("link", "set", name, "netns", name);
    }
    ip(...inside, "link", "set", "lo", "up");
    ip(...inside, "address", "add", `${this.address(name)}/24`, "dev", name);
    ip(...inside, "link", "set", name, "mtu", String(packetBytesMax), "up");
  }

  /**
   * Disconnects a machine, so that nobody is told when its connections close. Calls can overlap.
   * @returns a function that connects it again, in a new namespace without the old sockets.
   */
  unplug(name: string): () => void {
    const { unplugged } = this;
    if (!unplugged.includes(name)) ip("-n", name, "link", "set", name, "netns", `${process.pid}`);
    unplugged.push(name);
    return () => {
      unplugged.splice(unplugged.indexOf(name), 1);
      if (unplugged.includes(name)) return;
      ip("netns", "delete", name);
      this.attach(name);
    };
  }

  address(machine: string): string {
    return `10.0.0.${this.machines.indexOf(machine) + 1}`;
  }

  /** The command line that runs a program on a machine. */
  on(machine: string, argv: readonly string[]): string[] {
    return ["nsenter", `--net=/run/netns/${machine}`, ...argv];
  }

  /** Changes one direction between two machines. */
  link(from: string, to: string, { delayMs = 0, lossPercent = 0, port = 0 }: LinkState): void {
    const numbers = [from, to].map((name) => this.machines.indexOf(name) + 1);
    this.carrier.stdin?.write(`link ${numbers.join(" ")} ${delayMs} ${lossPercent} ${port}\n`);
  }

  async traffic(): Promise<Traffic> {
    this.carrier.stdin?.write("report\n");
    return JSON.parse((await this.lines.next()).value) as Traffic;
  }
}
