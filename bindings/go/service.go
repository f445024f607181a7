package wkim

// #include "native.h"
import "C"

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"sync"
	"unsafe"
)

// ServiceOptions configures a Service. Options overrides the environment, which overrides the file.
// Options.DataDir is optional here: it defaults to a folder under the key rootDir.
type ServiceOptions struct {
	Options
	ConfigFile  string // path of a wk.yaml; empty for none
	Environment bool   // also read the WK_ variables
	DemoDir     string // folder that holds the built demo page; empty for the library's own
	ConsoleDir  string // folder that holds the built console; empty for the library's own
}

// Service is a Node with everything that wk.yaml describes: client listeners, the HTTP API, the
// console, metrics and webhook delivery. Closing it or its Node stops all of that.
type Service struct {
	*Node

	options ServiceOptions
	held    *heldNode
	user    unsafe.Pointer
	urls    map[string]string // by configuration key

	mu         sync.Mutex // held during every call of wkim_service_*, and so in prepare and release
	service    *C.wkim_service
	config     *C.wkim_config
	prepareErr error
	closeErr   error
}

// StartService starts a service and returns when it serves clients. In a cluster that needs a
// majority, so start the services of one process in separate goroutines, or with StartServiceAsync.
func StartService(ctx context.Context, o ServiceOptions) (*Service, error) {
	return startService(ctx, o, nil)
}

func startService(ctx context.Context, o ServiceOptions, held *heldNode) (*Service, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if _, err := terminated(o.DemoDir); err != nil {
		return nil, err
	}
	if _, err := terminated(o.ConsoleDir); err != nil {
		return nil, err
	}
	config, warnings, err := loadConfig(o)
	if err != nil {
		return nil, err
	}
	s := &Service{options: o, held: held, config: config}
	s.user = newUserData(s)
	native := C.wkim_service_options{size: C.sizeof_wkim_service_options, prepare: prepareCallback,
		release: releaseCallback, user: s.user, config_warnings: C.uint64_t(warnings)}
	if o.DemoDir != "" {
		native.demo_dir = C.CString(o.DemoDir)
		defer C.free(unsafe.Pointer(native.demo_dir))
	}
	if o.ConsoleDir != "" {
		native.console_dir = C.CString(o.ConsoleDir)
		defer C.free(unsafe.Pointer(native.console_dir))
	}
	var service *C.wkim_service
	if err := failure(checked(func() C.int { return C.wkim_service_new(&service, config, &native) })); err != nil {
		s.free()
		return nil, err
	}
	s.service = service
	if err := s.waitStarted(ctx); err != nil {
		s.Close()
		return nil, err
	}
	if err := s.locked(s.readAddresses); err != nil {
		return nil, err
	}
	return s, nil
}

func (s *Service) readAddresses() C.int {
	s.ports.mu.Lock()
	defer s.ports.mu.Unlock()
	s.urls = map[string]string{}
	for {
		var key *C.char
		url := C.GoString(C.wkim_service_address(s.service, C.size_t(len(s.urls)), &key))
		switch {
		case url == "":
			return C.WKIM_OK
		case len(s.ports.addresses) > 0: // Addresses gives those of Options.Listen
		case strings.HasPrefix(url, "http"):
			s.ports.http = append(s.ports.http, url)
		default:
			s.ports.configured = append(s.ports.configured, url)
		}
		s.urls[C.GoString(key)] = url
	}
}

// Address returns the URL of a listener, such as "wsAddr" or "httpAddr", with the port that was chosen
// for 0. It is empty if there is no such listener.
func (s *Service) Address(key string) string { return s.urls[key] }

func (s *Service) waitStarted(ctx context.Context) error {
	for {
		err := s.locked(func() C.int { return C.wkim_service_start(s.service, lookMs) })
		switch {
		case s.prepareErr != nil:
			return s.prepareErr
		case err == nil:
			return s.listenAll(ctx, s.options.Listen)
		case !errors.Is(err, ErrAgain):
			return err
		case ctx.Err() != nil:
			return fmt.Errorf("%v: %w", err, ctx.Err())
		case s.held.isEmpty() && s.Node.runs():
			s.held.set(s.Node)
		}
	}
}

func (s *Service) locked(do func() C.int) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.service == nil {
		return stopped()
	}
	return failure(checked(do))
}

// prepare wraps a new node. The service replaces its first node when that joins a cluster.
func (s *Service) prepare(native *C.wkim_node) C.int {
	o := s.options.Options
	if o.LogLevel == 0 {
		o.LogLevel = LogLevel(configInt(s.config, "logger.level"))
	}
	if s.Node, s.prepareErr = wrapNode(native, o); s.prepareErr == nil {
		s.Node.owner = s
		s.prepareErr = s.Node.startHandlers(o, s.config)
	}
	if s.prepareErr != nil {
		return C.WKIM_EINVAL
	}
	return C.WKIM_OK
}

func (s *Service) release() {
	s.held.set(nil)
	if s.Node != nil {
		s.Node.refuseCalls()
		s.Node.detach()
		s.Node.closeLog()
	}
}

// Reload reads the configuration and the certificates again, and applies the keys that can change
// at run time. If the configuration is invalid, it fails with ErrConfig and no key changes.
func (s *Service) Reload(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	config, _, err := loadConfig(s.options)
	if err != nil {
		return err
	}
	defer C.wkim_config_free(config)
	return s.locked(func() C.int { return C.wkim_service_reload(s.service, config) })
}

// Token returns what callers of the HTTP API send in the header "token". That is managerToken, or else
// the token that the service has generated into rootDir.
func (s *Service) Token() (string, error) {
	var token *C.char
	if err := s.locked(func() C.int { return C.wkim_service_token(s.service, &token) }); err != nil {
		return "", err
	}
	defer C.wkim_text_free(token)
	return C.GoString(token), nil
}

// SearchScope selects the messages that Service.Search considers.
type SearchScope int

const (
	ScopeUser     SearchScope = C.WKIM_SCOPE_USER     // what the request's uid may read
	ScopeChannels SearchScope = C.WKIM_SCOPE_CHANNELS // the request's channels; no user is checked
)

// Search searches message text and needs search.on. It encodes request as JSON; docs/features/search.md
// describes the request and the result.
func (s *Service) Search(ctx context.Context, scope SearchScope, request any) (json.RawMessage, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	encoded, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	body := C.CString(string(encoded))
	defer C.free(unsafe.Pointer(body))
	var result *C.char
	if err := s.locked(func() C.int { return C.wkim_service_search(s.service, C.int(scope), body, &result) }); err != nil {
		return nil, err
	}
	defer C.wkim_text_free(result)
	return json.RawMessage(C.GoString(result)), nil
}

// Close closes the ports, finishes the running HTTP requests and stops the node as Node.Close does.
func (s *Service) Close() error {
	s.mu.Lock() // a start that is under way may replace the node
	n := s.Node
	s.mu.Unlock()
	if n != nil {
		n.finishEvents(func() C.wkim_ssize {
			s.mu.Lock() // only meanwhile, since a reader may search
			defer s.mu.Unlock()
			return C.wkim_service_prepare_stop(s.service, stopMs)
		})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.service != nil {
		if s.Node != nil {
			s.Node.refuseCalls()
		}
		s.closeErr = failure(checked(func() C.int { return C.wkim_service_stop(s.service, stopMs) }))
		s.free()
	}
	return s.closeErr
}

func (s *Service) free() {
	C.wkim_service_free(s.service)
	C.wkim_config_free(s.config)
	freeUserData(s.user)
	s.service, s.config, s.user = nil, nil, nil
}
