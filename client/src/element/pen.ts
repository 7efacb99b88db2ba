// The colours and emphasis that a terminal's SGR codes select (ECMA-48, 8.3.117), as CSS for a dark background.

type Rgb = readonly number[];

export interface Pen {
  readonly text?: Rgb | undefined;
  readonly background?: Rgb | undefined;
  readonly isBold?: boolean;
  readonly isItalic?: boolean;
  readonly isUnderlined?: boolean;
  readonly isInverse?: boolean;
}

/** CSS properties, with their names in the DOM. */
export type Style = Readonly<Record<string, string>>;

const switches: Readonly<Record<number, Pen>> = {
  1: { isBold: true },
  3: { isItalic: true },
  4: { isUnderlined: true },
  7: { isInverse: true },
  22: { isBold: false },
  23: { isItalic: false },
  24: { isUnderlined: false },
  27: { isInverse: false },
  39: { text: undefined },
  49: { background: undefined },
};

/** One of xterm's 256 colours: 8 dark, 8 bright, a cube of 216, and 24 greys. */
function paletteColour(index: number): Rgb {
  if (index < 8) return [1, 2, 4].map((bit) => (index & bit ? 187 : 0));
  if (index < 16) return [1, 2, 4].map((bit) => (index & bit ? 255 : 85));
  if (index < 232) {
    return [36, 6, 1].map((unit) => Math.floor((index - 16) / unit) % 6).map((level) => level && 55 + 40 * level);
  }
  return [0, 0, 0].fill(8 + 10 * (index - 232));
}

/** Takes a colour's values off the list: `5;index` or `2;red;green;blue`. */
function takeColour(values: number[]): Rgb | undefined {
  const count = values.shift() === 5 ? 1 : 3;
  const taken = values.splice(0, count);
  if (taken.length < count || !taken.every((value) => value <= 255)) return undefined;
  return count === 1 ? paletteColour(taken[0] ?? 0) : taken;
}

/** Applies the parameters of `ESC [ … m`, and ignores unknown ones. */
export function afterCodes(before: Pen, parameters: string): Pen {
  // The forms with colons: 38:5:index, 38:2:space:red:green:blue, and 4:kind for an underline.
  const flat = parameters
    .replace(/\b([345]8):2:\d*(?=(:\d*){3})/g, "$1:2")
    .replace(/(^|;)4:(\d)/g, (_, start: string, kind: string) => start + (kind === "0" ? 24 : 4));
  const values = flat.split(/[;:]/).map(Number);
  let pen = before;
  for (let code = values.shift(); code !== undefined && !Number.isNaN(code); code = values.shift()) {
    const group = Math.floor(code / 10);
    const index = code % 10;
    if (code === 0) pen = {};
    else if (code === 38) pen = { ...pen, text: takeColour(values) };
    else if (code === 48) pen = { ...pen, background: takeColour(values) };
    else if (code === 58) {
      takeColour(values);
    } // of the underline
    else if (index < 8 && (group === 3 || group === 9)) {
      pen = { ...pen, text: paletteColour(group === 3 ? index : index + 8) };
    } else if (index < 8 && (group === 4 || group === 10)) {
      pen = { ...pen, background: paletteColour(group === 4 ? index : index + 8) };
    } else pen = { ...pen, ...switches[code] };
  }
  return pen;
}

const scaled = (rgb: Rgb, from: number, to: number): string =>
  `rgb(${rgb.map((value) => Math.round(from + ((to - from) * value) / 255)).join()})`;

/** Text is lightened and backgrounds are darkened, so that every combination can be read. */
export function styleOf(pen: Pen): Style {
  const [text, background] = pen.isInverse
    ? [pen.background, pen.text ?? paletteColour(15)]
    : [pen.text, pen.background];
  return {
    ...(text && { color: scaled(text, background ? 215 : 128, 255) }),
    ...(background && { backgroundColor: scaled(background, 0, 90) }),
    ...(pen.isBold && { fontWeight: "700" }),
    ...(pen.isItalic && { fontStyle: "italic" }),
    ...(pen.isUnderlined && { textDecoration: "underline" }),
  };
}
