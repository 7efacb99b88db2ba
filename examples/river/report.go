package main

import (
	"context"
	"time"
)

// Each write is safe to repeat, because a worker can die right after it.

func (a *app) addUpOrders(ctx context.Context, id string, progress func(description string, done, total int)) error {
	for month := 1; month <= 12; month++ {
		_, err := a.db.Exec(ctx, `insert into totals select $1, $2::int, coalesce(sum(cents), 0) from orders where month = $2
			on conflict do nothing`, id, month)
		if err != nil {
			return err
		}
		progress("Months", month, 12)
		time.Sleep(150 * time.Millisecond) // stands in for a slow query
	}
	return nil
}

func (a *app) writeDraft(ctx context.Context, id string) error {
	_, err := a.db.Exec(ctx, `insert into reports (id, csv)
		select $1, E'month,cents\n' || string_agg(month || ',' || cents || E'\n', '' order by month) from totals where report = $1
		on conflict do nothing`, id)
	return err
}

func (a *app) publish(ctx context.Context, id string) error {
	_, err := a.db.Exec(ctx, "update reports set published = true where id = $1", id)
	return err
}

func (a *app) readPublished(ctx context.Context, id string) (csv []byte, err error) {
	err = a.db.QueryRow(ctx, "select csv from reports where id = $1 and published", id).Scan(&csv)
	return csv, err
}
