const NON_ASCII = /\P{ASCII}/u;

/** Whether two texts are equal, ignoring whether an accented letter is composed (NFC) or decomposed (NFD). */
export function isSameText(one: string, other: string | undefined): boolean {
  return one === other || (NON_ASCII.test(one) && one.normalize() === other?.normalize());
}

/** The key of `stored` that a typed name stands for; the name itself if there is none. */
export function storedName(typed: string, stored: object = {}): string {
  if (Object.hasOwn(stored, typed) || !NON_ASCII.test(typed)) return typed;
  return Object.keys(stored).find((name) => isSameText(typed, name)) ?? typed;
}
