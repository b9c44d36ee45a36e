package servers

import (
	"fmt"
	"os"
	"slices"
)

// StartStandby starts a streaming standby of p, which can copy its failover slots.
func (p *Postgres) StartStandby() (_ *Postgres, err error) {
	standby := &Postgres{settings: append(slices.Clone(p.settings), "hot_standby_feedback=on")}
	if standby.Port, err = freePort(); err != nil {
		return nil, err
	}
	if standby.dir, err = os.MkdirTemp("", "moldau-postgres-"); err != nil {
		return nil, err
	}
	if err = standby.copy(p); err == nil {
		err = standby.Start()
	}
	if err != nil {
		standby.Close()
		return nil, fmt.Errorf("starting a standby: %w", err)
	}
	return standby, nil
}

func (p *Postgres) copy(primary *Postgres) error {
	cmd, err := p.command("pg_basebackup", "--dbname", primary.URL("postgres"), "--write-recovery-conf", "--create-slot", "--slot=standby",
		"--checkpoint=fast", "--no-sync")
	if err != nil {
		return err
	}
	if output, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("pg_basebackup: %w\n%s", err, output)
	}
	return nil
}
