/**
 * Drives the console in Chromium. A test file shares one browser, and each visitor has its own
 * cookies. CONSOLE_PICTURES names a folder for a picture of each state that `inspect` sees.
 * @module
 */
import { execSync } from "node:child_process";
import { join } from "node:path";
import { AxeBuilder } from "@axe-core/playwright";
import { type Browser, chromium, type Locator, type Page, type Request } from "playwright-core";
import { afterAll, expect } from "vitest";
import { NodeDisk } from "../../src/platform/disk/disk.ts";
import { sized } from "../../src/platform/testing/sized.ts";
import { createLoginToken, findNode } from "../../src/servers/admin/client.ts";
import { findChromium } from "./needs.ts";
import { stateDir } from "./server.ts";

const wide = { width: 1360, height: 900 };
const narrow = { width: 400, height: 800 };
const pictures = process.env.CONSOLE_PICTURES;

let browser: Promise<Browser> | undefined;
afterAll(async () => (await browser)?.close());

/** The address of the admin port of a running node. */
export const adminUrl = (dataDir: string): string =>
  findNode(new NodeDisk(), stateDir, dataDir).url;

/** The address that `strongroom console` prints, but without a separate process. */
async function loginUrl(dataDir: string): Promise<string> {
  const target = findNode(new NodeDisk(), stateDir, dataDir);
  return `${target.url}/#token=${(await createLoginToken(target)).token}`;
}

export class Visitor {
  readonly page: Page;
  /** Uncaught errors and violations of the Content Security Policy. */
  readonly faults: string[] = [];
  private readonly calls = new Set<Request>();

  private constructor(page: Page) {
    this.page = page;
    page.on("pageerror", (error) => this.faults.push(String(error)));
    page.on("request", (request) => this.calls.add(request));
    page.on("requestfinished", (request) => this.calls.delete(request));
    page.on("requestfailed", (request) => this.calls.delete(request));
    page.on("console", (message) => {
      if (/Content.Security.Policy|Trusted/i.test(message.text())) this.faults.push(message.text());
    });
  }

  /** A browser without cookies, at this address. */
  static async at(url: string): Promise<Visitor> {
    browser ??= chromium.launch({
      executablePath: execSync(findChromium, { encoding: "utf8" }).trim(),
      args: ["--disable-gpu", "--no-proxy-server"],
    });
    const options = { viewport: wide, ignoreHTTPSErrors: true, reducedMotion: "reduce" } as const;
    const context = await (await browser).newContext(options);
    context.setDefaultTimeout(60_000);
    const visitor = new Visitor(await context.newPage());
    await visitor.page.goto(url);
    return visitor;
  }

  /** An operator of the node that uses the directory. */
  static async operator(dataDir: string): Promise<Visitor> {
    const visitor = await Visitor.at(await loginUrl(dataDir));
    await visitor.page.getByRole("navigation", { name: "Pages" }).waitFor();
    return visitor;
  }

  /** Fills in the form for an ACL user, which the page must show. */
  async logIn(user: string, password: string): Promise<void> {
    await this.page.getByLabel("User", { exact: true }).fill(user);
    await this.page.getByLabel("Password", { exact: true }).fill(password);
    await this.press("Log in");
  }

  /** Goes to a page, by its title. */
  async go(title: string): Promise<void> {
    await this.page.getByRole("navigation").getByRole("link", { name: title }).click();
    await this.page.getByRole("heading", { level: 1, name: title }).waitFor();
  }

  get dialog(): Locator {
    return this.page.getByRole("dialog");
  }

  press(name: string, within: Page | Locator = this.page): Promise<void> {
    return within.getByRole("button", { name, exact: true }).click();
  }

  /** Waits until the text is visible. */
  sees(text: string | RegExp, within: Page | Locator = this.page): Promise<void> {
    return within.getByText(text).filter({ visible: true }).first().waitFor();
  }

  /** Waits until the page has drawn the responses to all its calls, and makes no further call. */
  async settles(): Promise<void> {
    const drawn = "new Promise((end) => requestAnimationFrame(() => setTimeout(end)))";
    for (let quiet = 0; quiet < 3; quiet = this.calls.size === 0 ? quiet + 1 : 0)
      await this.page.evaluate(drawn);
  }

  /**
   * Expects no fault so far, no serious finding of axe, and no sideways scrolling in a narrow
   * window. The long run also gives axe the dark theme and the narrow window.
   */
  async inspect(name: string): Promise<void> {
    const { page } = this;
    const looks = [
      ["narrow", "light", narrow],
      ["dark", "dark", wide],
      ["light", "light", wide],
    ] as const;
    for (const [look, colorScheme, viewport] of looks) {
      await page.emulateMedia({ colorScheme });
      await page.setViewportSize(viewport);
      const width = () => page.evaluate("document.documentElement.scrollWidth");
      await expect.poll(width, { message: `${name} ${look}` }).toBeLessThanOrEqual(viewport.width);
      if (pictures !== undefined)
        await page.screenshot({ path: join(pictures, `${name}-${look}.png`), fullPage: true });
      if (look === "light" || sized(false, true)) expect(await this.violations()).toEqual([]);
    }
    expect(this.faults).toEqual([]);
  }

  private async violations(): Promise<string[]> {
    const axe = new AxeBuilder({ page: this.page }).setLegacyMode();
    const { violations } = await axe.options({ resultTypes: ["violations"] }).analyze();
    return violations
      .filter(({ impact }) => impact === "serious" || impact === "critical")
      .flatMap(({ id, nodes }) => nodes.map((one) => `${id}: ${one.html} ${one.failureSummary}`));
  }

  close(): Promise<void> {
    return this.page.context().close();
  }
}
