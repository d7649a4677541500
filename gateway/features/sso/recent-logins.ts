import { messageOf } from '../../../core/base/errors/index.ts';
import type { Clock } from '../../../core/base/time/index.ts';
import type { SsoLogin } from '../../../core/operations/sso.ts';
import type { Person } from './people.ts';

const PEOPLE_MAX = 20;
const GROUPS_MAX = 200;

/** Truncates text from the provider and removes control characters, since it is printed in a terminal. */
const clean = (text: string, lengthMax = 200): string => text.slice(0, lengthMax).replace(/\p{C}+/gu, ' ');

/**
 * Remembers each recent person's last login, and the provider's last error. The error is kept separately, so that errors, which any visitor
 * can cause, cannot push logins out of the list.
 */
export class RecentLogins {
  readonly #clock: Clock;
  #people: { subject: string; login: SsoLogin }[] = [];
  #error: SsoLogin | undefined;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  list(): SsoLogin[] {
    return this.#people.map(({ login }) => login).concat(this.#error ?? []);
  }

  note({ subject, name, groups }: Person, result: string): void {
    const login = {
      atMs: this.#clock.wallMs(),
      name: clean(name),
      groups: groups.slice(0, GROUPS_MAX).map((group) => clean(group)),
      groupCount: groups.length,
      result: clean(result, 1_000),
    };
    this.#people = [{ subject, login }, ...this.#people.filter((it) => it.subject !== subject)].slice(0, PEOPLE_MAX);
  }

  /** `description` has the provider's own words. */
  noteError(error: Error & { description?: string }): void {
    const result = clean(`${messageOf(error)} ${error.description ?? ''}`.trim(), 1_500);
    this.#error = { atMs: this.#clock.wallMs(), result };
  }
}
