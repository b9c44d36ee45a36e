package jdbc

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/moldau/moldau/connect"
	"github.com/moldau/moldau/connect/internal/tlsconfig"
)

// URLSetting is the setting that has the URL.
const URLSetting = "connection.url"

// An Address is what a JDBC URL and the connection.* settings say.
type Address struct {
	Postgres                         bool // otherwise the database is MySQL or MariaDB
	Host                             string
	Port                             uint16
	Database, User, Password         string
	SearchPath, application, options string // of PostgreSQL
	Security                         tlsconfig.Mode
	ConnectTimeout                   time.Duration
	// CallTimeout is how long the database may take for a call of the task, at the first attempt.
	CallTimeout time.Duration
	// NullZeroDates says that MySQL's zero dates are to be read as null.
	NullZeroDates bool
	TLSFiles
}

// defaultPorts has the schemes of URLs.
var defaultPorts = map[string]string{"postgresql": "5432", "mysql": "3306", "mariadb": "3306"}

// harmlessParameters either tune a JDBC driver, or have one of the listed values, which describe
// what the connectors do anyway. Every parameter that is not known is refused.
var harmlessParameters = map[string][]string{
	"attempts": nil, "backoff.ms": nil, "autoreconnect": nil, "binarytransfer": nil, "cacheprepstmts": nil,
	"defaultrowfetchsize": nil, "logintimeout": nil, "preparethreshold": nil, "prepstmtcachesize": nil,
	"prepstmtcachesqllimit": nil, "rewritebatchedinserts": nil, "rewritebatchedstatements": nil,
	"stringtype": nil, "tcpkeepalive": nil, "usebulkstmts": nil, "useserverprepstmts": nil,
	"allowloadlocalinfile": {"false"}, "allowlocalinfile": {"false"}, "allowpublickeyretrieval": {"true"},
	"characterencoding": {"utf8", "utf-8", "utf8mb4"}, "useunicode": {"true", "yes"},
	"allowmultiqueries": nil, "assumeminserverversion": nil, "autosave": nil, "cachecallablestmts": nil, "maxreconnects": nil,
	"nullcatalogmeanscurrent": nil, "nulldatabasemeanscurrent": nil, "permitmysqlscheme": nil, "tinyint1isbit": nil,
	"usecursorfetch": nil, "uselocalsessionstate": nil,
	"channelbinding": {"disable", "prefer"}, "gssencmode": {"disable", "allow", "prefer"}, "targetservertype": {"any", "primary", "master"},
	"sslfactory": {"org.postgresql.ssl.DefaultJavaSSLFactory", "org.postgresql.ssl.LibPQFactory"},
	// Instants travel with their zone, and db.timezone decides about the other values.
	"connectiontimezone": nil, "servertimezone": nil, "uselegacydatetimecode": nil, "usejdbccomplianttimezoneshift": nil, "usetimezone": nil,
	// Debezium's pool.
	"pool.min_size": nil, "pool.max_size": nil, "pool.acquire_increment": nil, "pool.timeout": nil, "provider": nil, "restart.on.errors": nil,
}

// ParseAddress never quotes the URL in an error, because it may have a password.
func ParseAddress(raw connect.Config) (*Address, error) {
	a, query, err := parseURL(raw[URLSetting])
	if err != nil {
		return nil, &connect.SettingError{Name: URLSetting, Err: err}
	}
	var errs []error
	var flags tlsParameters
	for _, name := range slices.Sorted(maps.Keys(query)) {
		if err := a.set(name, query[name][len(query[name])-1], &flags); err != nil {
			errs = append(errs, &connect.SettingError{Name: URLSetting, Err: err})
		}
	}
	more := raw.Under("connection.")
	for _, name := range slices.Sorted(maps.Keys(more)) {
		if name == "url" || more[name] == "" {
			continue
		}
		if err := a.set(name, more[name], &flags); err != nil {
			errs = append(errs, &connect.SettingError{Name: "connection." + name, Err: err})
		}
	}
	if a.Security = flags.security(); a.User == "" {
		errs = append(errs, &connect.SettingError{Name: "connection.user", Err: errors.New("it is required, unless the URL names the user")})
	}
	if name := raw["dialect.name"]; name != "" && a.Postgres != (name == postgresDialect) {
		errs = append(errs, &connect.SettingError{Name: "dialect.name", Err: fmt.Errorf("%s does not agree with %s; remove it", name, URLSetting)})
	}
	a.Database = cmp.Or(a.Database, a.User) // as PostgreSQL's clients do
	return a, errors.Join(errs...)
}

func parseURL(text string) (*Address, url.Values, error) {
	u, err := url.Parse(strings.TrimPrefix(text, "jdbc:"))
	if err != nil || u.Hostname() == "" || strings.Contains(u.Host, ",") || u.Path == "" || u.Path == "/" && u.Scheme != "postgresql" || strings.Contains(text, "#") {
		return nil, nil, errors.New("it must have the form jdbc:postgresql://HOST:PORT/DATABASE, or the same with mysql or mariadb, with one host and with special characters percent-encoded")
	}
	a := &Address{Postgres: u.Scheme == "postgresql", Host: u.Hostname(), Database: u.Path[1:], User: u.User.Username(), application: "moldau",
		ConnectTimeout: 10 * time.Second, CallTimeout: 30 * time.Second}
	a.Password, _ = u.User.Password()
	if defaultPorts[u.Scheme] == "" {
		return nil, nil, fmt.Errorf("%q is not supported; use postgresql, mysql or mariadb", u.Scheme)
	}
	port, err := strconv.ParseUint(cmp.Or(u.Port(), defaultPorts[u.Scheme]), 10, 16)
	if a.Port = uint16(port); err != nil || port == 0 {
		return nil, nil, errors.New("the port must be between 1 and 65535")
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return nil, nil, errors.New("its parameters must have the form NAME=VALUE&NAME=VALUE, with special characters percent-encoded")
	}
	return a, query, nil
}

func (a *Address) set(name, value string, flags *tlsParameters) error {
	key := strings.ToLower(name)
	switch {
	case strings.ContainsRune(value, 0):
		return fmt.Errorf("parameter %q has a NUL character; remove it", name)
	case key == "user":
		a.User = value
	case key == "password":
		a.Password = value
	case key == "currentschema" && a.Postgres:
		a.SearchPath = value
	case key == "applicationname" && a.Postgres:
		a.application = value
	case key == "options" && a.Postgres:
		a.options = value
	case key == "zerodatetimebehavior":
		a.NullZeroDates = strings.EqualFold(strings.ReplaceAll(value, "_", ""), "convertToNull")
	case key == "connecttimeout":
		return a.setTimeout(&a.ConnectTimeout, name, value)
	case key == "sockettimeout":
		return a.setTimeout(&a.CallTimeout, name, value)
	case key == "sslrootcert", key == "serversslcert":
		a.rootsFile = value
	case key == "sslcert":
		a.certificateFile = value
	case key == "sslkey":
		a.keyFile = value
	case key == "sslfactory" && value == "org.postgresql.ssl.NonValidatingFactory":
		flags.waivesVerified = true
	case key == "sslmode", key == "ssl", key == "usessl", key == "requiressl", key == "verifyservercertificate":
		return flags.set(name, value)
	default:
		isValue := func(allowed string) bool { return strings.EqualFold(allowed, value) }
		if allowed, known := harmlessParameters[key]; !known || allowed != nil && !slices.ContainsFunc(allowed, isValue) {
			return fmt.Errorf("parameter %q is not supported, or not with this value; remove it", name)
		}
	}
	return nil
}

func (a *Address) setTimeout(timeout *time.Duration, name, value string) error {
	n, err := strconv.ParseUint(value, 10, 31)
	if err != nil {
		return fmt.Errorf("parameter %q must be a whole number", name)
	}
	unit := time.Millisecond
	if a.Postgres {
		unit = time.Second
	}
	*timeout = cmp.Or(time.Duration(n)*unit, *timeout)
	return nil
}
