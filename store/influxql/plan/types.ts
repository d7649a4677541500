import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Measurement } from '../../engine/index.ts';
import type { BinaryExpr, CallExpr, DataType, Expr, MeasurementSource, RefExpr, Source } from '../ast.ts';
import { isMath } from '../math.ts';
import { type Kind, operationFor } from '../operators.ts';
import { tagKeysIn } from '../sources.ts';
import { columnNamed, fieldName } from './names.ts';
import { print } from './print.ts';

export class Types {
  readonly #find: (source: MeasurementSource) => Measurement[];
  readonly #found = new Map<MeasurementSource, Measurement[]>();
  readonly #tagKeys = new Map<Measurement, ReadonlySet<string>>();
  /** Cached per FROM clause, since every enclosing query looks up a subquery's names again. */
  readonly #refTypes = new Map<readonly Source[], Map<string, DataType | undefined>>();

  constructor(find: (source: MeasurementSource) => Measurement[]) {
    this.#find = find;
  }

  /** Undefined if no source has the expression's names. Throws QUERY_SYNTAX. */
  typeOf(expr: Expr, sources: readonly Source[]): DataType | undefined {
    switch (expr.type) {
      case 'ref':
        return expr.cast === undefined || expr.cast === 'field' ? this.#refType(expr, sources) : expr.cast;
      case 'call':
        return this.#callType(expr, sources);
      case 'binary':
        return this.#binaryType(expr, sources);
      case 'number':
        return 'float';
      case 'integer':
      case 'string':
      case 'boolean':
        return expr.type;
      default:
        return undefined;
    }
  }

  /** The names that `*` expands to. */
  namesOf(sources: readonly Source[]): { fields: Map<string, DataType | undefined>; tags: Set<string> } {
    const fields = new Map<string, DataType | undefined>();
    const tags = new Set<string>();
    const add = (name: string, type: DataType | undefined): void => {
      fields.set(name, wider(fields.get(name), type));
    };
    for (const source of sources) {
      if (source.type === 'subquery') {
        const { statement } = source;
        for (const field of statement.fields) add(fieldName(field), this.typeOf(field.expr, statement.sources));
        for (const dimension of statement.groupBy) if (dimension.type === 'tag') tags.add(dimension.name);
        continue;
      }
      for (const measurement of this.#measurementsOf(source)) {
        for (const field of measurement.fields.values()) add(field.name, field.type);
        for (const tag of this.#tagKeysOf(measurement)) tags.add(tag);
      }
    }
    return { fields, tags };
  }

  #refType(ref: RefExpr, sources: readonly Source[]): DataType | undefined {
    const known = this.#refTypes.getOrInsertComputed(sources, () => new Map<string, DataType | undefined>());
    if (!known.has(ref.name)) known.set(ref.name, this.#findRefType(ref, sources));
    return known.get(ref.name);
  }

  #findRefType(ref: RefExpr, sources: readonly Source[]): DataType | undefined {
    let type: DataType | undefined;
    for (const source of sources) {
      if (source.type === 'measurement') {
        for (const measurement of this.#measurementsOf(source)) {
          const field = measurement.fields.get(ref.name)?.type;
          type = wider(type, field ?? (this.#tagKeysOf(measurement).has(ref.name) ? 'tag' : undefined));
        }
        continue;
      }
      const { statement } = source;
      const inner = columnNamed(statement.fields, ref.name);
      if (inner !== undefined) type = wider(type, this.typeOf(inner, statement.sources));
      const isTag = statement.groupBy.some((dimension) => dimension.type === 'tag' && dimension.name === ref.name);
      if (type === undefined && isTag) type = 'tag';
    }
    return type;
  }

  /** influxd gives scalar functions the type of their first argument, whatever they compute. */
  #callType(call: CallExpr, sources: readonly Source[]): DataType | undefined {
    const types = call.args.map((arg) => this.typeOf(arg, sources));
    return FUNCTION_TYPES[call.name] ?? types[0] ?? (isMath(call.name) ? 'float' : undefined);
  }

  #binaryType(expr: BinaryExpr, sources: readonly Source[]): DataType | undefined {
    const left = this.typeOf(expr.left, sources);
    const right = this.typeOf(expr.right, sources);
    if (left === undefined || right === undefined) return left ?? right;
    const { kind } = operationFor(expr.op, kindOf(left), kindOf(right), false);
    if (kind !== undefined) return kind;
    throw new LatticeError('QUERY_SYNTAX', `type error: ${print(expr)}: incompatible types: ${left} and ${right}`);
  }

  #measurementsOf(source: MeasurementSource): Measurement[] {
    return this.#found.getOrInsertComputed(source, () => this.#find(source));
  }

  #tagKeysOf(measurement: Measurement): ReadonlySet<string> {
    return this.#tagKeys.getOrInsertComputed(measurement, () => new Set(tagKeysIn(measurement.series())));
  }
}

const RANKS: readonly DataType[] = ['float', 'integer', 'string', 'boolean', 'tag'];

function wider(a: DataType | undefined, b: DataType | undefined): DataType | undefined {
  if (a === undefined || b === undefined) return a ?? b;
  return RANKS.indexOf(b) < RANKS.indexOf(a) ? b : a;
}

export function kindOfRef({ cast }: RefExpr): Kind {
  return cast === 'field' ? undefined : kindOf(cast);
}

/** Undefined for an unknown name. */
export function kindOfResult(expr: RefExpr | CallExpr): Kind {
  if (expr.type === 'ref') return kindOfRef(expr);
  const type = FUNCTION_TYPES[expr.name];
  if (type !== undefined) return kindOf(type);
  const [first] = expr.args;
  return first?.type === 'ref' || first?.type === 'call' ? kindOfResult(first) : undefined;
}

function kindOf(type: DataType | undefined): Kind {
  return type === 'tag' ? 'string' : type;
}

/** Result types of the functions that do not return their argument's type. */
const FUNCTION_TYPES: Readonly<Record<string, DataType>> = {
  count: 'integer',
  elapsed: 'integer',
  ...Object.fromEntries(
    ['mean', 'median', 'integral', 'stddev', 'derivative', 'non_negative_derivative', 'moving_average'].map((name) => [
      name,
      'float',
    ]),
  ),
};
