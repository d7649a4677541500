import type { z } from 'zod';

/** A piece of a message: words, the name of an option, or advice that only a user of the command line can follow. */
export type Part = string | { option: string } | { advice: string };

/** What an error is about. Code decides from these facts, so that it never depends on the wording of a message. */
export type ErrorFacts = {
  /** The request keys or options that the user should change. */
  fields?: string[];
  values?: Record<string, string | number | boolean | undefined>;
  /** The message, if it names options or commands. */
  parts?: Part[];
};

/** Builds a message from a template in which `--name` stands for an option. Inserted strings are data, and never read as options. */
export function phrase(texts: TemplateStringsArray, ...inserted: (Part | Part[])[]): Part[] {
  const partsOf = (text: string) => text.split(/--([a-z-]+)/).map((piece, at) => (at % 2 ? { option: piece } : piece));
  return texts.flatMap((text, at) => [partsOf(text), inserted[at] ?? []].flat()).filter((part) => part !== '');
}

/** Words a message for the command line, or else without its advice, and with the options' names that `nameOf` gives. */
export function textOf(parts: readonly Part[], nameOf?: (option: string) => string): string {
  return parts
    .map((part) => {
      if (typeof part === 'string') return part;
      if ('option' in part) return nameOf?.(part.option) ?? `--${part.option}`;
      return nameOf ? '' : part.advice;
    })
    .join('');
}

/** The first fault of an invalid request: its field, and either the limit that the value breaks or the schema's own words. */
export function schemaFacts({ issues: [issue] }: z.ZodError): ErrorFacts {
  const values: ErrorFacts['values'] = { fault: issue?.message };
  // A schema may replace zod's message.
  if ((issue?.code === 'too_small' || issue?.code === 'too_big') && issue.message.startsWith('Too ')) {
    const limit = issue.code === 'too_small' ? { min: Number(issue.minimum) } : { max: Number(issue.maximum) };
    Object.assign(values, limit, { type: issue.origin, isInclusive: issue.inclusive });
  }
  return { fields: issue?.path.slice(0, 1).map(String) ?? [], values };
}
