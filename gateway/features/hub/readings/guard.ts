import type { PointEdit } from '../../../../core/history/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { Span } from '../../../../core/time/index.ts';

/** Keeps a durable copy of the values that one site is about to remove. If a method rejects, the change must wait. */
export interface Guard {
  /** Call it under the site's lock, with each edit as the editors get it. Resolves with false if the operator has undone it. */
  beforeEdit(id: string, edit: PointEdit & { fromMs?: number | undefined }, signal: AbortSignal): Promise<boolean>;
  /** Announces that the hub will skip a part of a deletion, whose readings the site then lists one by one. Call it before `beforeEdit`. */
  expectList(id: string, devices: string[], range: Span): void;
  /** Resolves with the readings that may be removed. */
  beforeRemove(points: Point[]): Promise<Point[]>;
  /** Resolves with the readings that may be written. */
  beforeWrite(points: Point[], onRead: (readings: number) => void): Promise<Point[]>;
  /** The time ranges in which an undo has restored readings, so that the hub is expected to hold more than the site. */
  shared(): Span[];
}
