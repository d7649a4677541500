const NON_ASCII = /\P{ASCII}/u;

/** Whether two texts are equal, taking an accent as one character (NFC) and as a letter with a mark (NFD) for the same. */
export function isSameText(one: string, other: string | undefined): boolean {
  return one === other || (NON_ASCII.test(one) && one.normalize() === other?.normalize());
}

/** The key of `stored` that a typed name stands for; the name itself if there is none. */
export function storedName(typed: string, stored: object = {}): string {
  if (Object.hasOwn(stored, typed) || !NON_ASCII.test(typed)) return typed;
  return Object.keys(stored).find((name) => isSameText(typed, name)) ?? typed;
}
