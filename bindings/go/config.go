package wkim

// #include "native.h"
import "C"

import (
	"strings"
	"unsafe"
)

// keys returns the configuration that the fields of o imply, apart from Config.
func (o *Options) keys() map[string]string {
	keys := map[string]string{}
	if o.DataDir != "" {
		keys["dataDir"] = o.DataDir
	}
	if o.DataSource.enabled() {
		keys["datasource.inProcess"] = "true"
	}
	if o.DataSource.Members != nil {
		keys["datasource.membersOn"] = "true"
	}
	if o.DataSource.ChannelFlags != nil {
		keys["datasource.channelInfoOn"] = "true"
	}
	return keys
}

// newConfig returns a configuration that the caller frees.
func newConfig(o Options) (*C.wkim_config, error) {
	if o.DataSource.ChannelFlags != nil && o.DataSource.Members == nil {
		return nil, invalid("DataSource.ChannelFlags requires DataSource.Members")
	}
	var config *C.wkim_config
	if err := failure(checked(func() C.int { return C.wkim_config_new(&config) })); err != nil {
		return nil, err
	}
	for _, keys := range []map[string]string{o.Config, o.keys()} {
		for key, value := range keys {
			if err := set(config, key, value); err != nil {
				C.wkim_config_free(config)
				return nil, err
			}
		}
	}
	return config, nil
}

func set(config *C.wkim_config, key, value string) error {
	c, err := terminated(key, value)
	if err != nil {
		return err
	}
	return failure(C.native_config_set(config, c[0], c[1]))
}

func configInt(config *C.wkim_config, key string) int64 {
	name := C.CString(key)
	defer C.free(unsafe.Pointer(name))
	return int64(C.wkim_config_int(config, name))
}

type configProblems struct{ errors, warnings []string }

func (p *configProblems) add(level int, text string) {
	if level > 0 {
		p.errors = append(p.errors, text)
	} else if level == 0 {
		p.warnings = append(p.warnings, text)
	}
}

// loadConfig is newConfig plus the file and the environment. It logs and counts the warnings.
func loadConfig(o ServiceOptions) (config *C.wkim_config, warnings int, err error) {
	path, err := terminated(o.ConfigFile)
	if err != nil {
		return nil, 0, err
	}
	if o.ConfigFile == "" {
		path[0] = nil
	}
	var flags C.uint32_t
	if o.Environment {
		flags = C.WKIM_LOAD_ENV
	}
	if config, err = newConfig(o.Options); err != nil {
		return nil, 0, err
	}
	var problems configProblems
	user := newUserData(&problems)
	defer freeUserData(user)
	err = failure(checked(func() C.int { return C.wkim_config_load(config, path[0], flags, reportCallback, user) }))
	for _, warning := range problems.warnings {
		o.logger().Printf("wkim: warning: %s", warning)
	}
	if len(problems.errors) > 0 {
		err = &Error{Code: ErrConfig, Text: strings.Join(problems.errors, "; ")}
	}
	if err == nil {
		err = addHookEvents(config, o.Hooks)
	}
	if err != nil {
		C.wkim_config_free(config)
		return nil, 0, err
	}
	return config, len(problems.warnings), nil
}
