// A button that ignores clicks for half a second after it appears or moves: such a click was meant
// for something else. Give it another `key` when its meaning changes.
import { type ComponentProps, useEffect, useRef, useState } from "react";

// The wait is counted in samples, because a blocked page may not have drawn the button yet.
const sampleMillis = 100;
const steadySamples = 5;

const isNear = (a: DOMRect, b: DOMRect | undefined) => b !== undefined && Math.hypot(a.x - b.x, a.y - b.y) <= 4;

export function SteadyButton({ onClick, ...props }: Omit<ComponentProps<"button">, "onClick"> & { onClick: () => unknown }) {
  const button = useRef<HTMLButtonElement>(null);
  const place = useRef<DOMRect>(undefined);
  const isPressedEarly = useRef(false);
  const [samples, setSamples] = useState(0);
  useEffect(() => {
    const timer = setInterval(() => {
      const now = document.hidden ? undefined : button.current?.getBoundingClientRect();
      if (now && isNear(now, place.current)) return setSamples((count) => Math.min(count + 1, steadySamples));
      place.current = now;
      setSamples(0);
    }, sampleMillis);
    return () => clearInterval(timer);
  }, []);
  const isSteady = () => samples === steadySamples && button.current !== null && isNear(button.current.getBoundingClientRect(), place.current);
  const press = () => void (isPressedEarly.current = !isSteady());
  const click = () => {
    if (isSteady() && !isPressedEarly.current) onClick();
    isPressedEarly.current = false;
  };
  return <button type="button" {...props} ref={button} aria-disabled={samples < steadySamples} onPointerDown={press} onKeyDown={(event) => (event.repeat && event.key === "Enter" ? event.preventDefault() : press())} onClick={click} />;
}
