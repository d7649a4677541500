/* Maps and URLs. The client is in ./bus, which loads modbus-serial: import it on demand. */
export { numberOf } from './codec.ts';
export { loadMap } from './load-map.ts';
export { pointsOf, type RegisterMap, registerMapSchema } from './map.ts';
export {
  ADDRESS_MAX,
  holdsBits,
  isBoolean,
  type Location,
  locationOfNumber,
  type NumberType,
  numberOfLocation,
  ORDERS,
  type Point,
  TABLES,
  type Table,
  WIDTHS,
} from './point.ts';
export { SHIPPED_MAPS } from './shipped-maps.ts';
export { busKey, type ModbusTarget, parseModbusUrl } from './url.ts';
