import { expect } from 'vitest';
import { eventually } from '../../support/eventually.ts';
import { type Driver, type Point, SCREEN } from './drivers/driver.ts';

/** Runs in the page. Scrolls to the only control with this visible name, and returns a point at which a finger would hit it. */
function locate(selector: string, name: string): Point {
  const root = [...document.querySelectorAll('dialog[open]')].at(-1) ?? document;
  const controls = [...root.querySelectorAll<HTMLInputElement>(selector)].filter((each) => each.checkVisibility());
  // biome-ignore lint/performance/useDomNodeTextContent: only the visible text counts
  const nameOf = (each: HTMLInputElement) => (each.labels?.[0] ?? each).innerText.trim().split(/\n| \(/)[0];
  const [control, ...others] = controls.filter((each) => nameOf(each) === name);
  if (!control || others.length > 0) throw new Error(`Expected one "${name}" among: ${controls.map(nameOf)}`);
  if (control.matches(':disabled, [aria-disabled=true]')) throw new Error(`"${name}" is disabled.`);
  control.scrollIntoView({ block: 'center', behavior: 'instant' });
  const { left, top, width, height } = control.getClientRects()[0]!;
  const [x, y] = [Math.round(left + width / 2), Math.round(top + height / 2)];
  if (!control.contains(document.elementFromPoint(x, y))) throw new Error(`"${name}" is covered.`);
  return { x, y };
}

/**
 * Simulates a person with a phone, who uses only visible controls. Records each tap and each typed field, but not scrolling, so that tests
 * can limit the effort that a task takes.
 */
export class Owner {
  readonly taps: string[] = [];
  readonly fields: string[] = [];
  readonly driver: Driver;

  constructor(driver: Driver) {
    this.driver = driver;
  }

  async tap(name: string): Promise<void> {
    this.taps.push(name);
    await this.driver.tap(await this.#find('button, a, summary', name));
  }

  /** Records a tap on the link `name` in `taps`, and resolves with the link's URL. The link is not followed, since it opens another app. */
  async openInApp(name: string): Promise<URL> {
    this.taps.push(name);
    const hrefAt = ({ x, y }: Point) => document.elementFromPoint(x, y)!.closest('a')!.href;
    return new URL(await this.run(hrefAt, await this.#find('a', name)));
  }

  /** Replaces a field's text. The tap that focuses the field is not recorded in `taps`. */
  async type(label: string, text: string): Promise<void> {
    this.fields.push(label);
    await this.driver.tap(await this.#find('input', label));
    await this.run(() => (document.activeElement as HTMLInputElement).select());
    await this.driver.type(text);
    await eventually(async () =>
      expect(await this.run(() => (document.activeElement as HTMLInputElement).value)).toBe(text),
    );
  }

  /**
   * Picks an option of a <select>, and records two taps. A script sets the value, since the dropdown is a native window outside the page.
   */
  async choose(label: string, option: string): Promise<void> {
    this.taps.push(label, option);
    const pick = ({ x, y }: Point, wanted: string): void => {
      const select = document.elementFromPoint(x, y) as HTMLSelectElement;
      select.value = [...select.options].find(({ text }) => text === wanted)!.value;
      for (const type of ['input', 'change']) select.dispatchEvent(new Event(type, { bubbles: true }));
    };
    await this.run(pick, await this.#find('select', label), option);
  }

  /** Waits for visible text, and resolves with the pattern's first group. */
  read(pattern: RegExp, selector = 'body'): Promise<string> {
    return eventually(async () => {
      // biome-ignore lint/performance/useDomNodeTextContent: only the visible text counts
      const text = await this.run((within) => document.querySelector<HTMLElement>(within)?.innerText ?? '', selector);
      expect(text).toMatch(pattern);
      return pattern.exec(text)?.[1] ?? '';
    });
  }

  /** Waits for a screen, and checks that it fits the phone and has caused no script error. */
  async sees(name: string, pattern: RegExp, selector?: string): Promise<void> {
    await this.read(pattern, selector);
    await this.driver.inspect(name);
    const measure = () => ({
      width: innerWidth,
      overflow: Math.max(
        ...[...document.querySelectorAll('html, dialog')].map((box) => box.scrollWidth - box.clientWidth),
      ),
    });
    await eventually(async () => expect(await this.run(measure), name).toEqual({ width: SCREEN.width, overflow: 0 }));
    expect(this.driver.errors(), name).toEqual([]);
  }

  /** Calls a function in the page. */
  async run<Args extends unknown[], Result>(call: (...args: Args) => Result, ...args: Args): Promise<Result> {
    return JSON.parse(await this.driver.evaluate(`JSON.stringify((${call})(...${JSON.stringify(args)}) ?? null)`));
  }

  /** Waits until the control has stopped moving. */
  #find(selector: string, name: string): Promise<Point> {
    let last: Point | undefined;
    return eventually(
      async () => {
        const before = last;
        last = await this.run(locate, selector, name);
        expect(last).toEqual(before);
        return last;
      },
      undefined,
      100,
    );
  }
}
