/**
 * The steps of a visitor on the pages of the console that show data.
 * @module
 */
import type { Locator, Page } from "playwright-core";
import { expect } from "vitest";
import type { Visitor } from "./browser.ts";

export class DataPage {
  readonly visitor: Visitor;
  readonly page: Page;
  /** The value of a string, and the command line. */
  readonly value: Locator;
  readonly command: Locator;

  constructor(visitor: Visitor) {
    this.visitor = visitor;
    this.page = visitor.page;
    this.value = this.page.getByRole("textbox", { name: "Value" });
    this.command = this.page.getByRole("textbox", { name: "Command" });
  }

  async search(label: string, text: string): Promise<void> {
    await this.page.getByLabel(label).fill(text);
    await this.page.keyboard.press("Enter");
  }

  /** Clicks on a key or a folder of the tree. */
  choose(label: string): Promise<void> {
    return this.page.locator(".tree bdi").getByText(label, { exact: true }).click();
  }

  /** Finds a key by its name, and shows it. */
  async open(name: string): Promise<void> {
    await this.search("Prefix or pattern", name);
    await this.visitor.sees(/^Found: 1 key$/);
    await this.choose(name.slice(name.lastIndexOf(":") + 1));
    await this.page.getByRole("heading", { name, exact: true }).waitFor();
  }

  /** Replaces the shown value of a string, and waits until the page has loaded it again. */
  async save(shown: string, text: string): Promise<void> {
    await expect.poll(() => this.value.inputValue()).toBe(shown);
    await this.value.fill(text);
    await this.visitor.press("Save");
    await this.page.getByRole("button", { name: "Save", disabled: true }).waitFor();
  }

  private async send(fields: Record<string, string>, verb: string): Promise<void> {
    const { dialog } = this.visitor;
    for (const [label, text] of Object.entries(fields))
      await dialog.getByLabel(label, { exact: true }).fill(text);
    await this.visitor.press(verb, dialog);
  }

  /** Fills in the open dialog, and waits until its change is made. */
  async submit(fields: Record<string, string>, verb: string): Promise<void> {
    await this.send(fields, verb);
    await this.visitor.dialog.waitFor({ state: "detached" });
  }

  /** Fills in the open dialog, expects an error, closes it, and waits for the reload. */
  async refused(fields: Record<string, string>, verb: string, error: string): Promise<void> {
    const { dialog } = this.visitor;
    await this.send(fields, verb);
    await this.visitor.sees(error, dialog.getByRole("alert"));
    const reloading = this.page.waitForRequest("**/RunCommands");
    await this.visitor.press("Cancel", dialog);
    await reloading;
    await this.visitor.settles();
  }

  /** Expects that the open dialog does nothing before the name is typed. */
  async confirm(name: string, verb = "Delete"): Promise<void> {
    await this.visitor.dialog.getByRole("button", { name: verb, disabled: true }).waitFor();
    await this.submit({ [`Type “${name}” to confirm`]: name }, verb);
  }

  /** Sends any call from the page, as a hostile user can. @returns the text of the response. */
  call(method: string, request: object, headers: Record<string, string> = {}): Promise<string> {
    const all = { ...headers, "content-type": "application/json" };
    const options = JSON.stringify({ method: "POST", headers: all, body: JSON.stringify(request) });
    const url = `location.pathname + "strongroom.admin.v1.${method}"`;
    return this.page.evaluate(`fetch(${url}, ${options}).then((response) => response.text())`);
  }

  /** Runs a line in the command line. @returns the text of its reply. */
  async run(line: string): Promise<string> {
    const replies = this.page.locator(".replies span");
    const reply = replies.nth(await replies.count());
    await this.command.fill(line);
    await this.command.press("Enter");
    return reply.filter({ hasNotText: /^…$/ }).innerText();
  }
}
