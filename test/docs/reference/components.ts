import type { z } from 'zod';
import { isJsonValue, type JsonSchema, linkedSchemaOf } from './schema.ts';

const PREFIX = '#/components/schemas/';

/** The named schemas of one OpenAPI file. A schema with `.meta({ id })` has that name, and any other is named after its first use. */
export class Components {
  readonly #schemas = new Map<string, JsonSchema>();
  readonly #refs = new Map<z.ZodType, JsonSchema>();

  get schemas(): Record<string, JsonSchema> {
    return Object.fromEntries([...this.#schemas].sort(([one], [other]) => (one < other ? -1 : 1)));
  }

  /** A reference to the schema, which is added as `name` unless it has a name already. */
  refTo(schema: z.ZodType, name: string): JsonSchema {
    return this.#refs.getOrInsertComputed(schema, () => {
      const id = schema.meta()?.id ?? name;
      const { $defs = {}, $schema: _, ...root } = linkedSchemaOf(schema);
      // zod numbers the recursive schemas that have no id.
      const nameOf = (key: string): string =>
        key.startsWith('__') ? (isJsonValue($defs[key], key) ? 'Json' : id + key.replace('__schema', 'Part')) : key;
      const linked = (json: object): JsonSchema =>
        JSON.parse(JSON.stringify(json), (key, value) =>
          key === '$ref' ? PREFIX + (value === '#' ? id : nameOf(value.replace('#/$defs/', ''))) : value,
        );
      for (const [key, json] of Object.entries($defs)) this.#add(nameOf(key), linked(json));
      if (root.$ref !== undefined) return linked(root);
      this.#add(id, linked(root));
      return { $ref: PREFIX + id };
    });
  }

  #add(name: string, json: JsonSchema): void {
    // Code generators turn a recursive definition of JSON into a type that does not compile.
    if (name === 'Json') json = { description: 'Any JSON value.' };
    if (JSON.stringify(this.#schemas.getOrInsert(name, json)) !== JSON.stringify(json))
      throw new Error(`Two different schemas are named ${name}.`);
  }
}
