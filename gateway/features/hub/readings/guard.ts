import type { PointEdit } from '../../../../core/history/index.ts';
import type { Point } from '../../../../core/protocol/index.ts';
import type { Span } from '../../../../core/time/index.ts';

/** Keeps a durable copy of the values that one site is about to remove. If a method rejects, the change must wait. */
export interface Guard {
  /** Call it under the site's lock, with each edit as the editors get it. Resolves with false if the operator has undone it. */
  beforeEdit(id: string, edit: PointEdit & { fromMs?: number | undefined }, signal: AbortSignal): Promise<boolean>;
  /** Call it first for a deletion that leaves some of its readings for the site to list. */
  expectList(id: string, devices: string[], range: Span): void;
  /** Resolves with the readings that may be removed. */
  beforeRemove(points: Point[]): Promise<Point[]>;
  /** Resolves with the readings that may be written. */
  beforeWrite(points: Point[], onRead: (readings: number) => void): Promise<Point[]>;
  /** The times in which the hub rightly holds more than the site. */
  shared(): Span[];
}
