/** The path and query of a call. This file has no imports, so that the console's browser code can use it. */
export function urlOf(
  { path }: { path: string },
  { params = {}, query = {} }: { params?: object; query?: unknown } = {},
): string {
  const search = new URLSearchParams(
    Object.entries(query as object).flatMap(([key, value]) =>
      [value].flat().flatMap((each) => (each === undefined ? [] : [[key, each]])),
    ),
  ).toString();
  return path.replace(/:(\w+)/g, (_, name) => encodeURIComponent(Reflect.get(params, name))) + (search && `?${search}`);
}
