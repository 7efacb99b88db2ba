// A button that ignores clicks for half a second after it appears or moves: such a click was meant
// for something else. Give it another `key` when its meaning changes.
import { type ComponentProps, type SyntheticEvent, useEffect, useRef, useState } from "react";

const sampleMillis = 100;
const steadyMillis = 500;

const isNear = (a: DOMRect, b: DOMRect | undefined) => b !== undefined && Math.hypot(a.x - b.x, a.y - b.y) <= 4;

export function SteadyButton({ onClick, ...props }: Omit<ComponentProps<"button">, "onClick"> & { onClick: () => unknown }) {
  const button = useRef<HTMLButtonElement>(null);
  const place = useRef<DOMRect>(undefined);
  const isPressedEarly = useRef(false);
  const readyAt = useRef(Infinity);
  const [isReady, setIsReady] = useState(false);
  useEffect(() => {
    const timer = setInterval(() => {
      const now = document.hidden ? undefined : button.current?.getBoundingClientRect();
      if (!now || !isNear(now, place.current)) {
        place.current = now;
        readyAt.current = performance.now() + steadyMillis;
      }
      setIsReady(performance.now() >= readyAt.current);
    }, sampleMillis);
    return () => clearInterval(timer);
  }, []);
  // A busy page handles an event long after it has happened.
  const isSteady = ({ timeStamp }: SyntheticEvent) => timeStamp >= readyAt.current && button.current !== null && isNear(button.current.getBoundingClientRect(), place.current);
  const press = (event: SyntheticEvent) => void (isPressedEarly.current = !isSteady(event));
  const click = (event: SyntheticEvent) => {
    if (isSteady(event) && !isPressedEarly.current) onClick();
    isPressedEarly.current = false;
  };
  return <button type="button" {...props} ref={button} aria-disabled={!isReady} onPointerDown={press} onKeyDown={(event) => (event.repeat && event.key === "Enter" ? event.preventDefault() : press(event))} onClick={click} />;
}
